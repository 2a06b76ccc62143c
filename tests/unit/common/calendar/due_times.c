/* For compare.py: due_times EXPRESSION ZONE AFTER UNTIL writes the due times as native integers. */
#include <stdio.h>
#include <stdlib.h>

#include "common/calendar/calendar.h"

int main(int argc, char **argv)
{
    CB_ASSERT(argc == 5);
    struct zone_files files = {0};
    const struct cb_schedule s = {.cron = cb_span_str(argv[1]), .zone = cb_span_str(argv[2])};
    const struct calendar c = calendar_of(&s, &files);
    int64_t until_s = strtoll(argv[4], NULL, 10);
    for (int64_t at_s = calendar_next(&c, strtoll(argv[3], NULL, 10)); at_s <= until_s;
         at_s = calendar_next(&c, at_s)) {
        CB_ASSERT(fwrite(&at_s, sizeof(at_s), 1, stdout) == 1);
    }
    zone_files_fini(&files);
    return 0;
}
