#include "ctl/pki/bundle.h"

#include <stdlib.h>

#include "ctl/pki/settings.h"

/* The word of a line "[word]"; empty for any other line. */
static struct cb_span heading_of(struct cb_span line)
{
    const uint8_t *end = line.ptr[0] == '[' ? memchr(line.ptr, ']', line.len) : NULL;
    return end != NULL ? cb_span(line.ptr + 1, (size_t)(end - line.ptr) - 1) : CB_SPAN_NULL;
}

static void extend(struct bundle_part *part, struct cb_span line)
{
    struct cb_span *span = part->pem.len > 0 || line.ptr[0] == '-' ? &part->pem : &part->settings;
    *span = cb_span(span->len > 0 ? span->ptr : line.ptr, span->len + line.len);
}

bool bundle_parse(struct bundle *b, struct cb_span text)
{
    struct bundle_part *part = NULL;
    *b = (struct bundle){0};
    while (text.len > 0) {
        struct cb_span line = settings_take_line(&text);
        struct cb_span heading = heading_of(line);
        if (heading.len == 0) {
            if (part != NULL) {
                extend(part, line);
            }
            continue;
        }
        if (part != NULL && part->pem.len == 0) {
            return false;
        }
        enum tls_role role = tls_role_parse(heading);
        if (role == TLS_ROLE_NONE || b->parts[role].pem.len > 0) {
            return part != NULL && cb_span_eq(heading, cb_span_str("end"));
        }
        part = &b->parts[role];
    }
    return false;
}

/* A directory for each role, which the unit of another role can be kept out of. */
struct path bundle_host_path(const char *config_dir, enum tls_role role)
{
    return files_path("%s/tls/%s/identity.pem", config_dir, tls_role_name(role));
}

struct path bundle_user_path(void)
{
    const char *config = getenv("XDG_CONFIG_HOME");
    const char *home = getenv("HOME");
    if (config != NULL && config[0] == '/') {
        return files_path("%s/coolbeans/identity.pem", config);
    }
    return home != NULL ? files_path("%s/.config/coolbeans/identity.pem", home) : (struct path){""};
}
