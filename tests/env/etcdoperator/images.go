package etcdoperator

// LoadImage makes an image available to the Pods that the controller creates. Its entrypoint is this binary.
func (o *Operator) LoadImage(image, binary string) { o.node.LoadImage(image, binary) }

// KillWorker kills the process of a worker's Pod, which then ends in phase Failed.
func (o *Operator) KillWorker(namespace, pod string) error { return o.node.Kill(namespace, pod) }
