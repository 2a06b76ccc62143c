# Mutual TLS and bundles with real daemons. cb_e2e and the labels are those of tests/e2e.
cb_e2e(tls_bundles short 240 bundles.py)
cb_e2e(tls_strangers e2e 120 strangers.py --connections 600 --ports grpc raft)
cb_e2e(tls_going_over e2e 240 going_over.py)
set_tests_properties(e2e_tls_going_over PROPERTIES SKIP_RETURN_CODE 77 FIXTURES_REQUIRED first_release)
cb_e2e(tls_garbage long 600 strangers.py garbage --ports grpc raft)
cb_e2e(tls_garbage_http long 900 strangers.py garbage --ports http)
cb_e2e(tls_cost long 300 cost.py)
