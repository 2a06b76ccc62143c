#include "common/tls/tls_access.h"

/* A path that ends in a slash stands for the whole service. The first match applies.
 * A viewer's methods are listed one by one, so that a new method is never among them. */
static const struct {
    const char *path;
    enum tls_role least;
} rules[] = {
    {"/grpc.health.v1.Health/", TLS_ROLE_NONE},
    {"/grpc.reflection.v1.ServerReflection/", TLS_ROLE_NONE},
    {"/grpc.reflection.v1alpha.ServerReflection/", TLS_ROLE_NONE},
    {"/coolbeans.v1.Queue/", TLS_ROLE_PROXY},
    {"/coolbeans.v1.Admin/", TLS_ROLE_OPERATOR},
    {"/coolbeans.v1.Jobs/ListTubes", TLS_ROLE_VIEWER},
    {"/coolbeans.v1.Jobs/ListJobs", TLS_ROLE_VIEWER},
    {"/coolbeans.v1.Jobs/Tail", TLS_ROLE_VIEWER},
    {"/coolbeans.v1.Jobs/ListPolicies", TLS_ROLE_VIEWER},
    {"/coolbeans.v1.Jobs/ListSchedules", TLS_ROLE_VIEWER},
    {"/coolbeans.v1.Jobs/ListWorkers", TLS_ROLE_VIEWER},
    {"/coolbeans.v1.Jobs/ListHistory", TLS_ROLE_VIEWER},
    {"/coolbeans.v1.Jobs/", TLS_ROLE_OPERATOR},
    {"/coolbeans.v1.Cluster/Status", TLS_ROLE_VIEWER},
    {"/coolbeans.v1.Cluster/Identify", TLS_ROLE_OPERATOR},
    {"/coolbeans.v1.Cluster/Backup", TLS_ROLE_OPERATOR},
    {"/coolbeans.v1.Cluster/BackupHold", TLS_ROLE_OPERATOR},
    {"/coolbeans.v1.Cluster/Change", TLS_ROLE_OPERATOR},
};

enum tls_role tls_access_least(const char *path)
{
    for (size_t i = 0; i < sizeof rules / sizeof rules[0]; i++) {
        size_t len = strlen(rules[i].path);
        if (strncmp(path, rules[i].path, len) == 0 && (path[len] == '\0' || path[len - 1] == '/')) {
            return rules[i].least;
        }
    }
    return TLS_ROLE_NODE;
}
