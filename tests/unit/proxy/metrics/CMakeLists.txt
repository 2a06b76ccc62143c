cb_test(test_metrics_proxy SOURCES test_metrics_proxy.c LINK px_metrics)
