# The fields that were added after release aecc539f, written from the code that added them. Do not edit the sample.
# A request has only one of the two.
status:
  restartsFirst: true
  noRestartCause: the chart value "changes" is not Automatic
