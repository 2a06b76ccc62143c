/* Refuses a revocation list that would stop the cluster. No command could repair that, because a
 * change of the members needs a quorum. */
#include "common/sys/cb_file.h"
#include "common/tls/tls_issue.h"
#include "ctl/cli/ctl_text.h"
#include "ctl/client/ctl_installed.h"
#include "ctl/client/ctl_status.h"
#include "ctl/client/ctl_targets.h"
#include "ctl/cmd/setup/install.h"

/* Returns the addresses in a setting of a daemon; none if it has no configuration file. */
static struct setting configured(const struct install *in, const char *daemon, const char *key)
{
    struct cb_buf conf = CB_BUF_NULL;
    (void)install_read_installed(files_path("%s/%s.conf", in->config_dir.text, daemon).text, &conf);
    struct setting addresses = ctl_installed_addresses(cb_buf_span(&conf), key);
    cb_buf_fini(&conf);
    return addresses;
}

/* Returns whether one of the nodes has listed the voters. */
static bool ask(const char *nodes, struct ctl_status *s, struct cb_buf *error)
{
    struct ctl_targets t = {0};
    if (!ctl_targets_add(&t, nodes, error)) {
        return false;
    }
    ctl_status_ask_closely(s, t.v, t.n, CTL_STATUS_TIMEOUT_MS);
    bool has_voter = false;
    for (unsigned i = 0; i < s->n; i++) {
        has_voter |= s->members[i].voter;
    }
    return has_voter;
}

/* Queries the cluster of this host's daemons, which need not be the tool's default cluster. */
static bool learn_members(const struct install *in, struct ctl_status *s)
{
    struct ctl_identity id = {CTL_IDENTITY_HOST,
                              bundle_host_path(in->config_dir.text, TLS_ROLE_OPERATOR)};
    if (!cb_file_exists(id.path.text)) {
        id = ctl_installed_identity(); /* a proxy's certificate may not read the status */
    }
    struct cb_buf ignored = CB_BUF_NULL;
    char own[CB_ADDRESS_MAX];
    ctl_installed_address(configured(in, "node", "listen").value, 0, own);
    bool has_identity = id.kind != CTL_IDENTITY_NONE && ctl_installed_use(&id, &ignored);
    bool ok = has_identity &&
              (ask(own, s, &ignored) || ask(configured(in, "proxy", "nodes").value, s, &ignored));
    if (!ok) {
        fprintf(stderr, "warning: cannot check that the revocation list leaves a quorum: %s\n",
                has_identity ? "no member replies"
                             : "this host has no valid operator's certificate");
    }
    cb_buf_fini(&ignored);
    return ok;
}

static bool keeps_quorum(const struct install *in,
                         const struct ctl_status *s,
                         struct cb_span before,
                         struct cb_span after)
{
    struct cb_buf names = CB_BUF_NULL;
    unsigned voters = 0;
    unsigned running = 0;
    unsigned revoked = 0;
    for (const struct ctl_member *m = s->members; m < s->members + s->n; m++) {
        bool is_revoked = tls_issue_revokes(after, m->name);
        /* The handshake fails if the user's own bundle already has the new list. */
        bool runs = (m->alive && m->replied_id == m->id) ||
                    (s->is_judged && ctl_status_is_healthy(m)) ||
                    (is_revoked && m->tls_error[0] != '\0');
        voters += m->voter;
        if (m->voter && runs && !tls_issue_revokes(before, m->name)) {
            running++;
            if (is_revoked) {
                cb_buf_printf(&names, "%s%s", revoked++ > 0 ? ", " : "", m->name);
            }
        }
    }
    bool ok = running <= voters / 2 || running - revoked > voters / 2;
    if (!ok) {
        cb_buf_printf(in->error,
                      "nothing was changed: %s revokes %.*s, which leaves %u of %u voters running, "
                      "and no quorum. Start or replace members first, or follow \"Undo a "
                      "revocation\" in operations/tls.md. To stop the cluster anyway, add --force",
                      in->bundle_path, CTL_TEXT(cb_buf_span(&names)), running - revoked, voters);
    }
    cb_buf_fini(&names);
    return ok;
}

bool install_quorum_check(const struct install *in, enum tls_role role, struct cb_span lists)
{
    struct cb_buf before = CB_BUF_NULL;
    struct cb_buf after = CB_BUF_NULL;
    struct ctl_status s;
    bool ok = true;
    if (!in->options->is_forced &&
        install_read_installed(bundle_host_path(in->config_dir.text, role).text, &before)) {
        cb_buf_append(&after, cb_buf_span(&before).ptr, cb_buf_len(&before));
        /* Only this host's own CA counts: a former CA may revoke every name. */
        (void)tls_issue_merge_lists(&after, lists, CB_SPAN_NULL);
        ok = cb_span_eq(cb_buf_span(&before), cb_buf_span(&after)) || !learn_members(in, &s) ||
             keeps_quorum(in, &s, cb_buf_span(&before), cb_buf_span(&after));
    }
    cb_buf_fini(&before);
    cb_buf_fini(&after);
    return ok;
}
