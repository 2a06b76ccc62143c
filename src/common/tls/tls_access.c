#include "common/tls/tls_access.h"

/* A path that ends in a slash stands for the whole service. The first match applies.
 * The methods for viewers and namespaces are listed one by one, so that a new method is never among
 * them. */
static const struct rule {
    const char *path;
    enum tls_role least;
    bool is_scoped;
} rules[] = {
    {"/grpc.health.v1.Health/", TLS_ROLE_NONE, true},
    {"/grpc.reflection.v1.ServerReflection/", TLS_ROLE_NONE, true},
    {"/grpc.reflection.v1alpha.ServerReflection/", TLS_ROLE_NONE, true},
    {"/coolbeans.v1.Queue/", TLS_ROLE_PROXY, false},
    {"/coolbeans.v1.Admin/Apply", TLS_ROLE_OPERATOR, true},
    {"/coolbeans.v1.Admin/ApplyToRevisions", TLS_ROLE_OPERATOR, true},
    {"/coolbeans.v1.Admin/", TLS_ROLE_OPERATOR, false},
    {"/coolbeans.v1.Jobs/ListTubes", TLS_ROLE_VIEWER, true},
    {"/coolbeans.v1.Jobs/ListJobs", TLS_ROLE_VIEWER, true},
    {"/coolbeans.v1.Jobs/Tail", TLS_ROLE_VIEWER, true},
    {"/coolbeans.v1.Jobs/ListPolicies", TLS_ROLE_VIEWER, true},
    {"/coolbeans.v1.Jobs/ListSchedules", TLS_ROLE_VIEWER, true},
    {"/coolbeans.v1.Jobs/ListWorkers", TLS_ROLE_VIEWER, true},
    {"/coolbeans.v1.Jobs/ListNamespaces", TLS_ROLE_VIEWER, true},
    {"/coolbeans.v1.Jobs/ListHistory", TLS_ROLE_VIEWER, true},
    {"/coolbeans.v1.Jobs/", TLS_ROLE_OPERATOR, false},
    {"/coolbeans.v1.Cluster/Status", TLS_ROLE_VIEWER, true},
    {"/coolbeans.v1.Cluster/Identify", TLS_ROLE_OPERATOR, false},
    {"/coolbeans.v1.Cluster/Backup", TLS_ROLE_OPERATOR, false},
    {"/coolbeans.v1.Cluster/BackupHold", TLS_ROLE_OPERATOR, false},
    {"/coolbeans.v1.Cluster/Change", TLS_ROLE_OPERATOR, false},
};

static struct rule rule_of(const char *path)
{
    for (size_t i = 0; i < sizeof rules / sizeof rules[0]; i++) {
        size_t len = strlen(rules[i].path);
        if (strncmp(path, rules[i].path, len) == 0 && (path[len] == '\0' || path[len - 1] == '/')) {
            return rules[i];
        }
    }
    return (struct rule){path, TLS_ROLE_NODE, false};
}

enum tls_role tls_access_least(const char *path)
{
    return rule_of(path).least;
}

bool tls_access_is_scoped(const char *path)
{
    return rule_of(path).is_scoped;
}
