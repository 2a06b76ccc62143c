cb_test(test_metrics_text SOURCES test_metrics_text.c LINK cb_metrics)
cb_test(test_recent_mean SOURCES test_recent_mean.c LINK cb_metrics)
