# The node's gRPC side: streams of proxies for the proposer, questions about the node.
cb_library(nd_service
  SOURCES service.c service_cluster.c service_dial.c service_queue.c service_watch.c service_whose.c
  LINK nd_peers nd_proposer cb_wire cb_rpc cb_sys cb_base)
