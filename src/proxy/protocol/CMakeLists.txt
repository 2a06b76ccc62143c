# The beanstalkd protocol as pure functions: bytes to commands, results to bytes.
cb_library(px_protocol
  SOURCES bs_word.c bs_error_text.c bs_line.c bs_parse.c bs_reply.c bs_save.c bs_scope.c bs_yaml.c
  LINK cb_base)
