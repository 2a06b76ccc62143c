/* Proves that each fault gives its finding and no other, that what is unknown gives none, who may
 * stop when, and the order of an upgrade. Each test spoils a healthy cluster that n1 leads. */
#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>
#include <string.h>

#include <cmocka.h>

#include "common/sys/cb_recovery.h"
#include "ctl/client/ctl_repair.h"
#include "ctl/cmd/health/doctor_config.h"
#include "ctl/cmd/health/doctor_judge.h"
#include "ctl/cmd/health/doctor_rolling.h"
#include "ctl/pki/settings.h"

#define NOW_S 1000000
#define DAY_S 86400

static struct doctor_facts facts;
static struct wire_proxy proxy;
static struct ctl_member *const n1 = &facts.status.members[0];
static struct ctl_member *const n2 = &facts.status.members[1];
static struct ctl_member *const n3 = &facts.status.members[2];

static void healthy(unsigned n)
{
    proxy = (struct wire_proxy){.address = "p:1", .is_attached = true, .version = "1"};
    facts = (struct doctor_facts){.now_s = NOW_S,
                                  .status = {.n = n, .is_judged = true, .survives = (n - 1) / 2},
                                  .proxies = &proxy,
                                  .n_proxies = 1};
    for (unsigned i = 0; i < n; i++) {
        facts.status.members[i] = (struct ctl_member){
            .name = {'n', (char)('1' + i)},
            .id = i + 1,
            .replied_id = i + 1,
            .alive = true,
            .serving = i == 0,
            .is_member = true,
            .voter = true,
            .leader = 1,
            .version = "1",
            .level_max = 2,
            .clock_known = true,
            .free_known = true,
            .free = 200,
            .reserve = 100,
        };
    }
}

static void take_down(struct ctl_member *m)
{
    m->alive = false;
    strcpy(m->trouble, "it is down");
}

static const char *text_of(struct cb_buf *b)
{
    cb_buf_append(b, "", 1);
    return (const char *)cb_buf_span(b).ptr;
}

/* Afterwards the cluster is healthy again. */
static void expect(const char *findings)
{
    struct doctor_report r;
    struct cb_buf all = CB_BUF_NULL;
    doctor_judge(&facts, &r);
    for (size_t i = 0; i < r.n; i++) {
        cb_buf_printf(&all, "%s%s %s", i > 0 ? ", " : "", r.findings[i].subject,
                      r.findings[i].check->name);
        assert_null(strchr(text_of(&r.findings[i].fix), '{'));
    }
    assert_string_equal(text_of(&all), findings);
    cb_buf_fini(&all);
    doctor_report_fini(&r);
    healthy(3);
}

static void faults_of_the_cluster(void **state)
{
    (void)state;
    healthy(3);
    expect("");
    healthy(1);
    expect("cluster too_few_members");
    healthy(4);
    expect("cluster even_members");
    n1->serving = false;
    expect("cluster no_leader");
    facts.status = (struct ctl_status){.members = {{.grpc = "x:1"}}, .n = 1};
    expect("cluster no_answer");
    strcpy(n1->problem, "max-bytes is reached");
    expect("cluster puts_refused");
    take_down(n3);
    facts.status.survives = 0;
    expect("cluster no_failure_left, n3 down");
    facts.history = (struct ctl_history_survey){.members = {{"n2", .trimmed_tube = "t"}}, .n = 1};
    expect("n2 history_trimmed");
    facts.status.strangers[facts.status.n_strangers++] = (struct ctl_member){.grpc = "x:1"};
    facts.status.members[facts.status.n++] = (struct ctl_member){.grpc = "y:1"};
    expect("x:1 other_cluster, y:1 no_member");
}

static void a_full_cluster_names_the_tube_with_most_bytes(void **state)
{
    (void)state;
    struct wire_tube_row rows[] = {{.name = cb_span_str("invoices"), .ready = 1000, .bytes = 5000},
                                   {.name = cb_span_str("export"), .ready = 2, .bytes = 9000}};
    struct doctor_report r;
    healthy(3);
    strcpy(n1->problem, "max-bytes is reached");
    facts.tubes = (struct ctl_tubes){.rows = rows, .n = 2};
    doctor_judge(&facts, &r);
    assert_non_null(strstr(r.findings[0].seen, "export"));
    assert_null(strstr(r.findings[0].seen, "invoices"));
    doctor_report_fini(&r);
}

static void findings_about_policies_end_with_their_cause(void **state)
{
    (void)state;
    struct cb_policy policy = {.pattern = cb_span_str("t")};
    policy.values[CB_POLICY_UNIQUE].text = cb_span_str("id");
    uint64_t counts[1][CB_ACTION_END] = {{0}};
    const struct ctl_policies policies = {.set = {.all = &policy, .n = 1}, .counts = counts};
    healthy(3);
    facts.is_forgetting = true;
    expect("cluster puts_forgotten");
    facts.members[0].remembered_puts = facts.members[0].remembered_puts_limit = 1000;
    expect("cluster puts_forgotten");
    facts.members[0].clients_refused = 1;
    expect("cluster clients_refused");
    facts.members[0].watches = facts.members[0].watches_limit = 1000;
    expect("cluster many_watches");
    facts.members[0].idle_tubes = facts.members[0].idle_tubes_limit = 1000;
    expect("cluster rates_forgotten");
    facts.forgotten_puts = 7;
    facts.members[0].remembered_puts_limit = 1000;
    facts.members[0].remembered_puts = 500;
    expect("");
    facts.policies = policies;
    counts[0][CB_ACTION_KEY_MISSING] = 1;
    expect("cluster unique_key_missing");
    facts.policies = policies;
    counts[0][CB_ACTION_DUPLICATE] = 1;
    expect("");
}

static void a_group_is_reported_once_it_stays_blocked(void **state)
{
    (void)state;
    struct wire_tube_row rows[] = {{.groups = {.blocked = 1, .blocked_ms = 1000}},
                                   {.groups = {.blocked = 1, .blocked_ms = 1000000}}};
    rows[0].name = rows[1].name = cb_span_str("t");
    healthy(3);
    facts.tubes = (struct ctl_tubes){.rows = rows, .n = 1};
    expect("");
    facts.tubes = (struct ctl_tubes){.rows = rows, .n = 2};
    expect("cluster group_blocked");
}

static void stuck_tubes_are_warnings_only_on_request(CB_UNUSED void **state)
{
    struct wire_tube_row rows[] = {
        {.name = cb_span_str("a"), .flow.is_full = true},
        {.name = cb_span_str("b"), .flow.suspect.role = WIRE_SUSPECT_LOOPS},
        {.name = cb_span_str("c"), .ready = 1, .open_ms = 900000},
        {.name = cb_span_str("d"), .ready = 1, .open_ms = 899999},
    };
    healthy(3);
    for (int warns = 0; warns < 2; warns++) {
        struct doctor_report r;
        facts.tubes = (struct ctl_tubes){.rows = rows, .n = 4, .n_pages = 1};
        facts.warns_of_tubes = warns;
        doctor_judge(&facts, &r);
        assert_int_equal(r.findings[0].severity, warns ? DOCTOR_WARNING : DOCTOR_NOTE);
        doctor_report_fini(&r);
        expect("a tube_full, b tube_looping, c tube_without_workers");
    }
    facts.warns_of_tubes = true;
    expect("cluster tubes_unchecked");
}

static void faults_of_members(void **state)
{
    (void)state;
    healthy(3);
    n2->alive = false;
    expect("n2 unreachable");
    strcpy(n2->trouble, "it fetches the state");
    n1->applied = 20000;
    expect("n2 does_not_count, n3 lag");
    strcpy(n2->version, "0");
    n2->level_max = 0;
    n3->clock_ms = -5000;
    expect("n3 clock, n2 version, n2 level");
    n2->free = 199;
    expect("n2 disk_space");
}

static void resources_on_both_sides_of_their_bounds(void **state)
{
    (void)state;
    static const struct {
        struct doctor_member member;
        const char *findings;
    } cases[] = {
        {{.unresolved = "no such name"}, "n2 unresolved"},
        {{.log_writes = 100, .log_write_recent_us = 26000}, "n2 disk_slow"},
        {{.log_writes = 100, .log_write_recent_us = 25000}, ""},
        {{.log_writes = 100, .log_write_mean_us = 90000, .log_write_recent_us = 1000}, ""},
        {{.log_writes = 3, .log_write_recent_us = 90000}, ""},
        {{.scrub_damaged_segments = 1}, "n2 disk_damaged"},
        {{.files_deleted = 1}, "n2 files_deleted"},
        {{.replaced_bytes = 1}, "n2 database_kept"},
        {{.descriptors = 80, .descriptors_limit = 100}, "n2 descriptors"},
        {{.descriptors = 79, .descriptors_limit = 100}, ""},
        {{.memory_bytes = 90 * CB_MIB, .memory_limit_bytes = 100 * CB_MIB}, "n2 memory"},
        {{.body_cache = 200 * CB_MIB, .memory_limit_bytes = 100 * CB_MIB}, "n2 body_cache"},
        {{.body_cache = 200 * CB_MIB}, ""},
        {{.certificate_expires_s = NOW_S + 30 * DAY_S}, ""},
        {{.certificate_expires_s = NOW_S + 30 * DAY_S - 1}, "n2 certificate_expires"},
        {{.certificate_expires_s = NOW_S + DAY_S, .certificate_renew_by_s = NOW_S + 1}, ""},
        {{.certificate_expires_s = NOW_S + 40 * DAY_S, .certificate_renew_by_s = NOW_S},
         "n2 certificate_expires"},
        {{.certificate_expires_s = NOW_S}, "n2 certificate_expired"},
    };
    healthy(3);
    for (size_t i = 0; i < sizeof(cases) / sizeof(cases[0]); i++) {
        facts.members[1] = cases[i].member;
        expect(cases[i].findings);
    }
}

static void faults_of_proxies(void **state)
{
    (void)state;
    healthy(3);
    proxy = (struct wire_proxy){.address = "p:1", .host = "h"};
    expect("h/p:1 proxy_detached");
    proxy.certificate_expires_s = NOW_S + DAY_S;
    proxy.certificate_renew_by_s = NOW_S + 1;
    expect("");
    proxy.n_stale = 1;
    strcpy(proxy.stale[0], "b:1");
    strcpy(n2->grpc, "b:1");
    expect(""); /* the report is from before that member was added again */
    proxy.n_stale = 1;
    strcpy(proxy.stale[0], "b:1");
    proxy.is_draining = true;
    expect("p:1 proxy_stale_node, p:1 proxy_draining");
    proxy.clients = proxy.clients_limit = 960;
    proxy.certificate_expires_s = 1;
    expect("p:1 certificate_expired, p:1 clients");
}

static void the_tools_identity_is_a_note_and_the_ca_has_its_own_fix(void **state)
{
    (void)state;
    struct doctor_report r;
    healthy(3);
    facts.own_certificate = (struct ctl_certificate){"bob", NOW_S + DAY_S, NOW_S + 1, 0};
    expect("");
    facts.own_certificate =
        (struct ctl_certificate){"bob", NOW_S + DAY_S, NOW_S, NOW_S + 9 * DAY_S};
    facts.members[1].certificate_expires_s = NOW_S + 9 * DAY_S;
    facts.members[2].certificate_expires_s = NOW_S + 8 * DAY_S;
    doctor_judge(&facts, &r);
    assert_int_equal(r.n, 3);
    const char *of_ca = text_of(&r.findings[0].fix);
    assert_true(strstr(of_ca, "#changing-the-ca") != NULL &&
                strstr(of_ca, "cluster renew") == NULL);
    assert_non_null(strstr(text_of(&r.findings[1].fix), "cluster renew"));
    assert_non_null(strstr(text_of(&r.findings[2].fix), "cluster renew bob"));
    assert_int_equal(r.findings[2].severity, DOCTOR_NOTE);
    doctor_report_fini(&r);
    expect("n2 certificate_expires, n3 certificate_expires, bob identity_expires");
}

static void revocations_that_are_not_in_effect(void **state)
{
    (void)state;
    const struct cb_trust none = {.cas = 1}, two = {.cas = 1, .revoked = 2, .digest = 7};
    healthy(3);
    n1->trust = n2->trust = proxy.trust = none;
    expect("");
    n1->trust = two;
    n2->trust = proxy.trust = none;
    expect("n2 revocation_missing, p:1 revocation_missing");
    n1->trust = n2->trust = n3->trust = two;
    n2->trust.digest++;
    expect("n2 revocation_missing");
    n1->trust = n2->trust = n3->trust = two;
    facts.own_trust = (struct cb_trust){.revoked = 3, .digest = 9};
    expect("n1 revocation_missing, n2 revocation_missing, n3 revocation_missing");
    n1->trust.cas = 2;
    proxy.trust = (struct cb_trust){.cas = 1, .ignored = 1};
    expect("p:1 revocation_ignored, n1 several_cas");
}

static void settings_that_are_unsafe_unequal_or_pending(void **state)
{
    (void)state;
    healthy(3);
    strcpy(n1->tls_mode, "require");
    strcpy(n2->tls_mode, "prefer");
    strcpy(n3->tls_mode, "allow");
    strcpy(proxy.tls_mode, "allow");
    expect("n2 tls_optional, n3 tls_optional, p:1 proxy_tls_unused");
    facts.members[0] = (struct doctor_member){.has_limits = true, .configured_max_jobs = 5};
    facts.members[1] = (struct doctor_member){.has_limits = true};
    expect("n2 unequal_limits"); /* n3 does not report its limits */
    n3->reserve = 50;
    expect("n3 unequal_limits");
    n1->pending = (struct cb_pending){.is_program_replaced = true, .reload_keys = "max-jobs"};
    n2->pending = (struct cb_pending){.restart_keys = "http"};
    n3->pending = (struct cb_pending){.config_error = "unknown key"};
    expect("n1 restart_pending, n1 reload_pending, n2 restart_pending, n3 config_invalid");
    proxy.pending = (struct cb_pending){.restart_keys = "port", .reload_keys = "log-level"};
    expect("p:1 proxy_restart_pending, p:1 proxy_reload_pending");
    struct wire_proxy both[] = {proxy, proxy};
    both[0].max_job_size = 100;
    both[1].max_job_size = 200;
    facts.proxies = both;
    facts.n_proxies = 2;
    expect("p:1 unequal_job_size");
}

static void a_newer_program_does_not_mend_a_certificate(void **state)
{
    (void)state;
    struct ctl_member m = {.name = "n1", .pending = {.is_program_replaced = true}};
    struct cb_buf error = CB_BUF_NULL;
    cb_pending_note_tls(&m.pending, "the certificate has expired");
    assert_false(doctor_config_check(&m, true, &error));
    assert_non_null(strstr(text_of(&error), "has expired"));
    cb_buf_fini(&error);
}

static void expect_fix(const char *part)
{
    struct doctor_report r;
    doctor_judge(&facts, &r);
    assert_int_equal(r.n, 1);
    assert_non_null(strstr(text_of(&r.findings[0].fix), part));
    doctor_report_fini(&r);
    healthy(3);
}

static void a_fix_names_the_host_of_a_proxy(void **state)
{
    (void)state;
    healthy(3);
    proxy = (struct wire_proxy){.address = "p:1", .host = "web"};
    expect_fix("on web, run 'sudo journalctl");
    strcpy(proxy.migrate_from, "old:11300");
    expect_fix("coolbeans migrate finish old:11300'");
    facts.locked_out = &(struct wire_watch){.host = "web", .cluster = 7};
    facts.n_locked_out = 1;
    expect_fix("proxy.state");
}

static void a_fix_follows_the_installation(void **state)
{
    (void)state;
    healthy(3);
    n1->installation = CB_INSTALLATION_SERVE;
    n2->installation = CB_INSTALLATION_KUBERNETES;
    strcpy(n2->trouble, "it is behind");
    expect_fix("kubectl logs n2");
    n1->installation = CB_INSTALLATION_SERVE; /* n3 is down, and cannot report its own */
    take_down(n3);
    expect_fix("start 'coolbeans serve'");
    n1->installation = CB_INSTALLATION_SERVE;
    proxy =
        (struct wire_proxy){.is_attached = true, .is_draining = true, .installation = "tarball"};
    expect_fix("systemctl stop coolbeans-proxy");
}

static void every_fix_can_be_filled_in(void **state)
{
    (void)state;
    static const char *const fixes[] = {
#define X(name, severity, section, why, fix) fix,
#include "ctl/cmd/health/doctor_check.def"
#undef X
    };
    for (size_t i = 0; i < sizeof(fixes) / sizeof(fixes[0]); i++) {
        struct cb_buf fix = CB_BUF_NULL;
        const struct cb_advice a = {.kind = CB_INSTALLATION_SERVE};
        cb_advice_append(&fix, &a, fixes[i] != NULL ? fixes[i] : "");
        const char *text = text_of(&fix);
        assert_true(strstr(text, "systemctl") == NULL && strstr(text, ".conf") == NULL);
        cb_buf_fini(&fix);
    }
}

static void only_an_empty_node_is_advised_to_replace_a_member(void **state)
{
    (void)state;
    healthy(3);
    *n2 = (struct ctl_member){.name = "n2",
                              .grpc = "b:1",
                              .role = "starting",
                              .trouble = "silent",
                              .id = 2,
                              .replied_id = 9,
                              .alive = true,
                              .is_member = true,
                              .voter = true,
                              .level_max = 2,
                              .reserve = 100};
    facts.status.given_nodes = "a:1";
    expect_fix("coolbeans member replace n2 n2=b:1 --nodes a:1'");
    struct cb_buf fix = CB_BUF_NULL;
    take_down(n2);
    facts.status.strangers[facts.status.n_strangers++] = *n2;
    assert_true(ctl_repair_member(&facts.status, n2, &fix));
    assert_null(strstr(text_of(&fix), "replace"));
    cb_buf_fini(&fix);
}

static void a_member_behind_a_firewall_is_not_replaced(void **state)
{
    (void)state;
    healthy(3);
    struct cb_buf fix = CB_BUF_NULL;
    take_down(n2);
    strcpy(n2->trouble, CB_RECOVERY_NO_GRPC " at b:1");
    assert_true(ctl_repair_member(&facts.status, n2, &fix));
    assert_null(strstr(text_of(&fix), "replace"));
    cb_buf_fini(&fix);
}

static void recovery_is_advised_for_the_latest_log_and_only_without_a_majority(void **state)
{
    (void)state;
    for (unsigned down = 2; down <= 3; down++) {
        struct cb_buf fix = CB_BUF_NULL;
        healthy(5);
        n1->serving = false;
        n2->counters[n2->n_counters++] = (struct ctl_counter){"log_last_index", 7};
        for (unsigned i = 0; i < down; i++) {
            take_down(&facts.status.members[4 - i]);
        }
        ctl_repair_quorum(&facts.status, &fix);
        const char *text = text_of(&fix);
        assert_non_null(strstr(text, "on n2"));
        assert_int_equal(strstr(text, "coolbeans recover") != NULL, down == 3);
        cb_buf_fini(&fix);
    }
}

static void a_loading_member_is_neither_replaced_nor_given_up(void **state)
{
    (void)state;
    struct cb_buf fix = CB_BUF_NULL;
    healthy(3);
    take_down(n2);
    take_down(n3);
    n3->is_loading = true;
    n1->serving = false;
    ctl_repair_quorum(&facts.status, &fix);
    assert_null(strstr(text_of(&fix), "coolbeans recover"));
    expect("cluster no_leader, n2 down, n3 loading");
    cb_buf_fini(&fix);
}

static void different_histories_are_not_blamed_on_the_network(void **state)
{
    (void)state;
    struct cb_buf fix = CB_BUF_NULL;
    healthy(3);
    n1->serving = false;
    strcpy(n2->not_ready, CB_RECOVERY_OTHER_HISTORY);
    ctl_repair_quorum(&facts.status, &fix);
    assert_non_null(strstr(text_of(&fix), "operations/recovery.md#a-member-has-diverged"));
    cb_buf_fini(&fix);
}

static void a_leader_that_rejects_the_handshake_is_not_missing(void **state)
{
    (void)state;
    healthy(3);
    n1->alive = n1->serving = false;
    strcpy(n1->tls_error, "TLS handshake failed: certificate has expired");
    expect("cluster leader_unreachable, n1 tls_handshake");
}

static void node_env_is_read_as_systemd_reads_it(void **state)
{
    (void)state;
    static const char *const cases[][2] = {
        {"", ""},
        {"NODE_OPTIONS=--name a\n", "--name a"},
        {"# NODE_OPTIONS=\"x\n; it's\n NODE_OPTIONS = \"--name a \\\n -V\"", "--name a  -V"},
        {"NODE_OPTIONS=-x\nNODE_OPTIONS='-y'\nNODE_OPTIONS_OLD=-z\n", "-y"},
        {"OTHER=\"a\nNODE_OPTIONS=-x\"\nstray\n", ""},
    };
    for (size_t i = 0; i < sizeof(cases) / sizeof(cases[0]); i++) {
        struct cb_buf flags = CB_BUF_NULL;
        settings_get_variable(cb_span_str(cases[i][0]), "NODE_OPTIONS", &flags);
        assert_string_equal(text_of(&flags), cases[i][1]);
        cb_buf_fini(&flags);
    }
}

static enum doctor_stop can_stop(const char *name)
{
    struct cb_buf why = CB_BUF_NULL;
    enum doctor_stop answer = doctor_can_stop(&facts.status, name, &why);
    assert_true(cb_buf_len(&why) > 0);
    cb_buf_fini(&why);
    return answer;
}

static void a_stop_leaves_a_majority_of_all_members(void **state)
{
    (void)state;
    static const unsigned may_be_down[] = {[3] = 0, [4] = 0, [5] = 1, [6] = 1, [7] = 2};
    for (unsigned n = 3; n <= 7; n++) {
        healthy(n);
        for (unsigned down = 0; down <= may_be_down[n]; down++) {
            assert_int_equal(can_stop("n1"), DOCTOR_STOP_SAFE);
            take_down(n2 + down);
        }
        assert_int_equal(can_stop("n1"), DOCTOR_STOP_NOT_NOW);
        assert_int_equal(can_stop("n2"), DOCTOR_STOP_SAFE);
    }
    healthy(2);
    assert_int_equal(can_stop("n2"), DOCTOR_STOP_NEVER);
    assert_int_equal(can_stop("n3"), DOCTOR_STOP_NOBODY);
    n2->voter = false;
    assert_int_equal(can_stop("n2"), DOCTOR_STOP_SAFE);
    assert_int_equal(can_stop("n1"), DOCTOR_STOP_NEVER);
}

static void the_leaders_word_alone_is_not_enough(void **state)
{
    (void)state;
    healthy(3);
    n3->leader = 0;
    assert_int_equal(can_stop("n2"), DOCTOR_STOP_NOT_NOW);
    healthy(3);
    n3->alive = false;
    assert_int_equal(can_stop("n2"), DOCTOR_STOP_NOT_NOW);
}

static void the_member_whose_database_slows_the_cluster_is_named(void **state)
{
    (void)state;
    healthy(3);
    n1->counters[n1->n_counters++] = (struct ctl_counter){"slow_database_member", n3->id};
    expect("n3 database_slow");
    n3->counters[n3->n_counters++] = (struct ctl_counter){"slow_database_member", n3->id};
    expect(""); /* only the leader knows */
}

static void a_lease_for_another_member_forbids_a_stop(void **state)
{
    (void)state;
    healthy(3);
    n1->counters[n1->n_counters++] = (struct ctl_counter){"maintenance_member", n3->id};
    assert_int_equal(can_stop("n2"), DOCTOR_STOP_NOT_NOW);
    assert_int_equal(can_stop("n3"), DOCTOR_STOP_SAFE);
}

static void expect_plan(const char *version, bool can_begin, const char *part)
{
    struct cb_buf plan = CB_BUF_NULL;
    json_t *steps = json_array();
    assert_int_equal(doctor_plan(&facts, version, &plan, steps), can_begin);
    assert_true(version != NULL || json_array_size(steps) == facts.status.n + facts.n_proxies);
    json_decref(steps);
    assert_non_null(strstr(text_of(&plan), part));
    cb_buf_fini(&plan);
}

static void an_upgrade_begins_with_the_weakest_and_ends_with_the_leader(void **state)
{
    (void)state;
    healthy(3);
    expect_plan("1", true, "Nothing is left");
    take_down(n3);
    expect_plan(NULL, true, "1. On the host of n3");
    expect_plan(NULL, true, "3. On the host of n1");
    strcpy(n3->version, "2");
    expect_plan("2", false, "1. On the host of n2");
    healthy(1);
    expect_plan("2", true, "--restart --force");
    n1->installation = CB_INSTALLATION_KUBERNETES;
    expect_plan("2", true, "helm upgrade");
}

static void a_begun_upgrade_lists_only_the_remaining_hosts(void **state)
{
    (void)state;
    struct cb_buf plan = CB_BUF_NULL;
    json_t *steps = json_array();
    healthy(3);
    strcpy(n2->version, "10");
    strcpy(n3->version, "9");
    strcpy(proxy.version, "10");
    assert_true(doctor_plan(&facts, NULL, &plan, steps));
    assert_int_equal(json_array_size(steps), 2);
    assert_null(strstr(text_of(&plan), "n2"));
    json_decref(steps);
    cb_buf_fini(&plan);
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(a_newer_program_does_not_mend_a_certificate),
        cmocka_unit_test(faults_of_the_cluster),
        cmocka_unit_test(a_full_cluster_names_the_tube_with_most_bytes),
        cmocka_unit_test(findings_about_policies_end_with_their_cause),
        cmocka_unit_test(a_group_is_reported_once_it_stays_blocked),
        cmocka_unit_test(stuck_tubes_are_warnings_only_on_request),
        cmocka_unit_test(faults_of_members),
        cmocka_unit_test(resources_on_both_sides_of_their_bounds),
        cmocka_unit_test(faults_of_proxies),
        cmocka_unit_test(the_tools_identity_is_a_note_and_the_ca_has_its_own_fix),
        cmocka_unit_test(revocations_that_are_not_in_effect),
        cmocka_unit_test(settings_that_are_unsafe_unequal_or_pending),
        cmocka_unit_test(a_fix_names_the_host_of_a_proxy),
        cmocka_unit_test(a_fix_follows_the_installation),
        cmocka_unit_test(every_fix_can_be_filled_in),
        cmocka_unit_test(only_an_empty_node_is_advised_to_replace_a_member),
        cmocka_unit_test(a_member_behind_a_firewall_is_not_replaced),
        cmocka_unit_test(recovery_is_advised_for_the_latest_log_and_only_without_a_majority),
        cmocka_unit_test(a_loading_member_is_neither_replaced_nor_given_up),
        cmocka_unit_test(different_histories_are_not_blamed_on_the_network),
        cmocka_unit_test(a_begun_upgrade_lists_only_the_remaining_hosts),
        cmocka_unit_test(a_leader_that_rejects_the_handshake_is_not_missing),
        cmocka_unit_test(node_env_is_read_as_systemd_reads_it),
        cmocka_unit_test(a_stop_leaves_a_majority_of_all_members),
        cmocka_unit_test(the_leaders_word_alone_is_not_enough),
        cmocka_unit_test(the_member_whose_database_slows_the_cluster_is_named),
        cmocka_unit_test(a_lease_for_another_member_forbids_a_stop),
        cmocka_unit_test(an_upgrade_begins_with_the_weakest_and_ends_with_the_leader),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
