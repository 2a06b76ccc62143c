# Certificates and encrypted streams: the only folder that knows OpenSSL.
cb_library(cb_tls
  SOURCES tls.c tls_access.c tls_identity.c tls_issue.c tls_revocation.c tls_split.c
          tls_stream.c tls_watch.c tls_x509.c
  LINK cb_base cb_sys
  PRIVATE PkgConfig::OPENSSL)
