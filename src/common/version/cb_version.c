#include "common/version/cb_version.h"

#include <cb_commit.h>
#include <stdio.h>

void cb_version_print(const char *program)
{
    printf("%s %s (commit %s, feature level %d)\n", program, CB_VERSION, CB_COMMIT,
           CB_VERSION_FEATURE_LEVEL);
}
