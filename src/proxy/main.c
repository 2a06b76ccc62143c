/* coolbeans-proxy: clients of beanstalkd in front, a coolbeans cluster behind. */
#include <signal.h>
#include <stdio.h>
#include <stdlib.h>

#include "common/base/cb_mem.h"
#include "common/base/cb_stderr.h"
#include "common/version/cb_version.h"
#include "proxy/proxy.h"

static int refuse(struct cb_buf *why)
{
    cb_stderr_fatal("coolbeans-proxy: %.*s", (int)cb_buf_len(why), (const char *)why->base);
    cb_buf_fini(why);
    return 2;
}

int main(int argc, char **argv)
{
    static struct proxy_options options;
    struct cb_buf text = CB_BUF_NULL;
    switch (proxy_options_parse(&options, argc, argv, &text)) {
    case CB_OPTIONS_OK:
        break;
    case CB_OPTIONS_HELP:
        (void)fwrite(text.base, 1, cb_buf_len(&text), stdout);
        cb_buf_fini(&text);
        return EXIT_SUCCESS;
    case CB_OPTIONS_VERSION:
        cb_version_print("coolbeans-proxy");
        return EXIT_SUCCESS;
    case CB_OPTIONS_ERROR:
        return refuse(&text);
    }
    cb_config_set_log_level(&options.config, options.verbose > 0);
    if (options.config.only_check) {
        if (!proxy_check(&options, &text)) {
            return refuse(&text);
        }
        cb_config_approve(&options.config, "coolbeans-proxy");
        return EXIT_SUCCESS;
    }
    (void)signal(SIGHUP, SIG_IGN); /* a reload that comes during the start must not end it */
    cb_mem_tune();
    proxy_run(&options);
    return EXIT_SUCCESS;
}
