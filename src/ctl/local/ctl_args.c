#include "ctl/local/ctl_args.h"

#include <limits.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/auxv.h>
#include <unistd.h>

#include "common/base/cb_mem.h"

#define WHITE_SPACE " \t\r\n"

static bool find_beside_self(char out[PATH_MAX], const char *program)
{
    char self[PATH_MAX];
    ssize_t n = readlink("/proc/self/exe", self, sizeof(self) - 1);
    /* NOLINTNEXTLINE(performance-no-int-to-ptr): that is how getauxval returns a string */
    const char *started_as = (const char *)getauxval(AT_EXECFN); /* for a root without /proc */
    if (n > 0) {
        self[n] = '\0';
    } else if (started_as == NULL || realpath(started_as, self) == NULL) {
        return false;
    }
    int len = snprintf(out, PATH_MAX, "%.*s/%s", (int)(strrchr(self, '/') - self), self, program);
    return len > 0 && len < PATH_MAX && access(out, X_OK) == 0;
}

void ctl_args_init_or_search(struct ctl_args *a, const char *program)
{
    char path[PATH_MAX];
    *a = (struct ctl_args){0};
    ctl_args_add(a, find_beside_self(path, program) ? path : program);
}

bool ctl_args_init(struct ctl_args *a, const char *program, struct cb_buf *error)
{
    char path[PATH_MAX];
    *a = (struct ctl_args){0};
    if (!find_beside_self(path, program)) {
        return CB_FAIL(error,
                       "%s is not in this program's directory: build or install all of coolbeans",
                       program);
    }
    ctl_args_add(a, path);
    return true;
}

void ctl_args_fini(struct ctl_args *a)
{
    for (size_t i = 0; i < a->n; i++) {
        cb_free(a->v[i]);
    }
    cb_free(a->v);
    *a = (struct ctl_args){0};
}

void ctl_args_add(struct ctl_args *a, const char *argument)
{
    a->v = cb_realloc(a->v, (a->n + 2) * sizeof(*a->v));
    a->v[a->n++] = cb_strdup(argument);
    a->v[a->n] = NULL;
}

void ctl_args_add_pair(struct ctl_args *a, const char *option, const char *value)
{
    if (value != NULL) {
        ctl_args_add(a, option);
        ctl_args_add(a, value);
    }
}

void ctl_args_add_split(struct ctl_args *a, const char *text)
{
    char *copy = cb_strdup(text != NULL ? text : "");
    char *rest;
    for (char *argument = strtok_r(copy, WHITE_SPACE, &rest); argument != NULL;
         argument = strtok_r(NULL, WHITE_SPACE, &rest)) {
        ctl_args_add(a, argument);
    }
    cb_free(copy);
}
