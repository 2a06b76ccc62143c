# Converts descriptors.pb in the working directory to C source.
file(READ descriptors.pb hex HEX)
string(REGEX REPLACE "(..)" "0x\\1," bytes "${hex}")
file(WRITE descriptors.c "#include <stddef.h>
const unsigned char service_descriptors[] = {${bytes}};
const size_t service_descriptors_len = sizeof service_descriptors;
")
