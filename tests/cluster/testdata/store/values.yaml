# An image whose program runs until it is stopped.
image: ""
greeting: hello
