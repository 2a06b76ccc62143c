cb_test(test_metrics_text SOURCES test_metrics_text.c LINK cb_metrics)
