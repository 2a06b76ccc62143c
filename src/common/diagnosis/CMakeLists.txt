# Decides whether a tube is in trouble: pure, and shared by the node and the tool.
cb_library(cb_diagnosis SOURCES diagnosis.c LINK cb_base)
