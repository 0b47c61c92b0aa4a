package etcdoperator

// LoadImage makes an image available to the Pods of EtcdOpsRequests. Its entrypoint is this binary.
func (o *Operator) LoadImage(image, binary string) { o.node.LoadImage(image, binary) }
