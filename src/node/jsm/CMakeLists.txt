# The job state machine: pure (tests/lint/purity.sh). tests/lint/jsm_layers.py has its inner layers.
file(GLOB sources CONFIGURE_DEPENDS */*.c)
cb_library(nd_jsm SOURCES ${sources} LINK cb_base)
