/* `coolbeans bench` with JSON bodies, which `group=json:batch` puts in one group. */
#include <string.h>

#include "common/base/cb_assert.h"
#include "ctl/bench/bench.h"

static void init(struct bench_speech *s, const struct bench_plan *plan)
{
    static const char start[] = "{\"batch\":1,\"text\":\"", end[] = "\"}";
    bench_beanstalk_init(s, plan);
    cb_buf_clear(&s->put.text);
    int padding = (int)plan->body_len - (int)(strlen(start) + strlen(end));
    CB_ASSERT(padding >= 0);
    cb_buf_printf(&s->put.text, "put 1024 0 60 %d\r\n%s%*s%s\r\n", (int)plan->body_len, start,
                  padding, "", end);
    s->put.mark_at = 0;
}

int main(int argc, char **argv)
{
    static const struct bench_dialect dialect = {
        .program = "group_load",
        .summary = "Puts and runs the jobs of one group, as 'coolbeans bench' does other jobs.",
        .init = init,
    };
    return bench_main(argc, argv, &dialect);
}
