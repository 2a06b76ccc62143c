#include "common/sys/cb_recovery.h"

#include <limits.h>
#include <pthread.h>
#include <stdio.h>
#include <string.h>

#include "common/base/cb_limits.h"

#define FOR_THE_ONLY_MEMBER                                                                        \
    "Keep {dir}: it holds the only copy of the jobs. Restore a backup, or {salvage}"
#define FOR_ONE_OF_SEVERAL                                                                         \
    "Keep {dir}: it may hold the last copy of the jobs. If other members have quorum ('coolbeans " \
    "status'), {rebuild}. Otherwise restore a backup, or {salvage}"
/* The list of members is unreadable, and the options may be older than the other members. */
#define FOR_ONE_WITHOUT_PEERS                                                                      \
    "Keep {dir}: it may hold the last copy of the jobs. If this is the only member, restore a "    \
    "backup, or {salvage}. If other members have quorum, {rebuild}"
/* A reset also brings back old options. With those, an empty directory can start a new cluster. */
#define FOR_THE_DIVERGED                                                                           \
    "Keep {dir}: it may hold jobs that exist nowhere else. If the other members serve the jobs "   \
    "that you want, {check list}{rebuild}. Otherwise see "                                         \
    "operations/recovery.md#a-member-has-diverged"

static pthread_mutex_t lock = PTHREAD_MUTEX_INITIALIZER;
/* Ready-made, so that reading it after a failure needs no memory. */
static char advice[CB_RECOVERY_MAX] =
    "Keep the data directory. Use another member's directory, run 'coolbeans recover --salvage' on "
    "this one, or restore a backup";
static struct {
    char name[CB_NODE_NAME_MAX + 1], address[CB_ADDRESS_MAX], nodes[CB_ADDRESS_MAX];
    char data_dir[PATH_MAX];
} texts;
static struct cb_advice subject = {.kind = CB_INSTALLATION_MANUAL};

static const char *copy_text(char *out, size_t size, const char *text)
{
    (void)snprintf(out, size, "%s", text != NULL ? text : "");
    return text != NULL ? out : NULL;
}

/* A command that is cut could name another directory, so long advice gives way to the manual. */
static void fill(char out[static CB_RECOVERY_MAX], const char *text)
{
    struct cb_buf filled = CB_BUF_NULL;
    cb_advice_append(&filled, &subject, text);
    cb_buf_append(&filled, "", 1);
    (void)snprintf(out, CB_RECOVERY_MAX, "%s",
                   cb_buf_len(&filled) <= CB_RECOVERY_MAX
                       ? (const char *)cb_buf_span(&filled).ptr
                       : "Keep the data directory, and follow operations/recovery.md");
    cb_buf_fini(&filled);
}

void cb_recovery_set(const struct cb_advice *node, bool is_only_member)
{
    pthread_mutex_lock(&lock);
    subject = (struct cb_advice){
        .kind = node->kind,
        .name = copy_text(texts.name, sizeof(texts.name), node->name),
        .address = copy_text(texts.address, sizeof(texts.address), node->address),
        .data_dir = copy_text(texts.data_dir, sizeof(texts.data_dir), node->data_dir),
        .nodes = copy_text(texts.nodes, sizeof(texts.nodes), node->nodes),
    };
    const char *uncertain = node->nodes != NULL ? FOR_ONE_OF_SEVERAL : FOR_ONE_WITHOUT_PEERS;
    fill(advice, is_only_member ? FOR_THE_ONLY_MEMBER : uncertain);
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
    static thread_local char copy[CB_RECOVERY_MAX];
    pthread_mutex_lock(&lock);
    memcpy(copy, advice, sizeof(copy));
    pthread_mutex_unlock(&lock);
    return copy;
}

const char *cb_recovery_for_diverged(void)
{
    return cb_recovery_fill(FOR_THE_DIVERGED);
}

const char *cb_recovery_fill(const char *text)
{
    static thread_local char filled[CB_RECOVERY_MAX];
    pthread_mutex_lock(&lock);
    fill(filled, text);
    pthread_mutex_unlock(&lock);
    return filled;
}
