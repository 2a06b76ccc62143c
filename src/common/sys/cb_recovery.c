#include "common/sys/cb_recovery.h"

#include <pthread.h>
#include <stdio.h>
#include <string.h>

static pthread_mutex_t lock = PTHREAD_MUTEX_INITIALIZER;
static char advice[CB_RECOVERY_MAX] =
    "Keep the data directory. Use another member's directory, run 'coolbeans recover --salvage' on "
    "this one, or restore a backup";

void cb_recovery_set(const struct cb_recovery_member *member)
{
    const char *dir = member->data_dir;
    const char *peer = member->peer != NULL ? member->peer : "OTHER_MEMBER:PORT";
    pthread_mutex_lock(&lock);
    if (member->is_only_member) {
        (void)snprintf(advice, sizeof(advice),
                       "Keep %s: it holds the only copy of the jobs. Run 'coolbeans recover "
                       "--data-dir %s --salvage', or restore a backup",
                       dir, dir);
    } else {
        (void)snprintf(advice, sizeof(advice),
                       "Keep %s: it may hold the last copy of the jobs. If other members have "
                       "quorum ('coolbeans status'), move it aside, start this node again, and run "
                       "'coolbeans replace %s %s=%s --nodes %s'. Otherwise run 'coolbeans recover "
                       "--data-dir %s --salvage', or restore a backup",
                       dir, member->name, member->name, member->address, peer, dir);
    }
    pthread_mutex_unlock(&lock);
}

void cb_recovery_replace(const char *text)
{
    pthread_mutex_lock(&lock);
    (void)snprintf(advice, sizeof(advice), "%s", text);
    pthread_mutex_unlock(&lock);
}

const char *cb_recovery_advice(void)
{
    static _Thread_local char copy[CB_RECOVERY_MAX];
    pthread_mutex_lock(&lock);
    memcpy(copy, advice, sizeof(copy));
    pthread_mutex_unlock(&lock);
    return copy;
}
