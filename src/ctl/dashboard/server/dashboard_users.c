#include "ctl/dashboard/server/dashboard_users.h"

#include <crypt.h>
#include <ctype.h>
#include <dlfcn.h>

#include "common/base/cb_mem.h"
#include "common/sys/cb_log.h"
#include "ctl/cli/ctl_text.h"
#include "ctl/dashboard/server/dashboard_guard.h"
#include "ctl/jobs/ctl_json.h"
#include "ctl/pki/files.h"
#include "ctl/pki/settings.h"

static char *(*hash_password)(const char *password, const char *setting, void *data, int size);

/* The tarball can neither bundle Debian's libcrypt, which needs a newer glibc than it supports, nor
 * link the host's, whose name differs between distributions. */
static bool load_libcrypt(struct cb_buf *error)
{
    void *library = dlopen("libcrypt.so.1", RTLD_NOW);
    library = library != NULL ? library : dlopen("libcrypt.so.2", RTLD_NOW);
    void *symbol = library != NULL ? dlsym(library, "crypt_rn") : NULL;
    memcpy(&hash_password, &symbol, sizeof(symbol));
    if (symbol == NULL) {
        cb_buf_printf(error, "--users needs libxcrypt; install it (%s)", dlerror());
    }
    return symbol != NULL;
}

struct cb_span dashboard_users_trim(struct cb_span text)
{
    while (text.len > 0 && isspace(text.ptr[text.len - 1])) {
        text.len--;
    }
    while (text.len > 0 && isspace(text.ptr[0])) {
        text = cb_span(text.ptr + 1, text.len - 1);
    }
    return text;
}

bool dashboard_users_is_name(struct cb_span name)
{
    json_t *text = ctl_json_text(name);
    bool ok = text != NULL && name.len > 0 && name.len <= DASHBOARD_NAME_MAX;
    json_decref(text);
    for (size_t i = 0; ok && i < name.len; i++) {
        ok = !iscntrl(name.ptr[i]);
    }
    return ok;
}

/* bcrypt, SHA-256 crypt, SHA-512 crypt and yescrypt. libcrypt takes most other texts as DES. */
static bool is_supported(const char *hash)
{
    static const struct {
        const char *prefix;
        size_t last_field_len;
    } kinds[] = {{"$2a$", 53}, {"$2b$", 53}, {"$2y$", 53}, {"$5$", 43}, {"$6$", 86}, {"$y$", 43}};
    for (size_t i = 0; i < sizeof(kinds) / sizeof(kinds[0]); i++) {
        if (strncmp(hash, kinds[i].prefix, strlen(kinds[i].prefix)) == 0) {
            return strlen(strrchr(hash, '$') + 1) == kinds[i].last_field_len;
        }
    }
    return false;
}

/* Returns the text before the next colon, without the spaces around it. */
static struct cb_span take_field(struct cb_span *line)
{
    const uint8_t *colon = memchr(line->ptr, ':', line->len);
    struct cb_span field =
        cb_span(line->ptr, colon != NULL ? (size_t)(colon - line->ptr) : line->len);
    size_t taken = field.len + (colon != NULL);
    *line = cb_span(line->ptr + taken, line->len - taken);
    return dashboard_users_trim(field);
}

enum line { LINE_EMPTY, LINE_ACCOUNT, LINE_INVALID };

/* Takes one line of the form NAME:HASH or NAME:HASH:COMMENT. */
static enum line take_line(struct cb_span *text, struct dashboard_account *out)
{
    struct cb_span line = dashboard_users_trim(settings_take_line(text));
    if (line.len == 0 || line.ptr[0] == '#') {
        return LINE_EMPTY;
    }
    struct cb_span name = take_field(&line);
    struct cb_span hash = take_field(&line);
    (void)snprintf(out->name, sizeof(out->name), "%.*s", CTL_TEXT(name));
    (void)snprintf(out->hash, sizeof(out->hash), "%.*s", CTL_TEXT(hash));
    return dashboard_users_is_name(name) && is_supported(out->hash) ? LINE_ACCOUNT : LINE_INVALID;
}

/* Sets `out` to the user's account and returns true, or to any other account and returns false. An
 * invalid line adds to `error`, but locks out only its own user. */
static bool
scan(const char *path, const char *name, struct dashboard_account *out, struct cb_buf *error)
{
    struct cb_buf file = CB_BUF_NULL;
    struct cb_span text = files_read(path, &file, error) ? cb_buf_span(&file) : CB_SPAN_NULL;
    size_t skipped = ctl_text_bom_len(text);
    text = skipped > 0 ? cb_span(text.ptr + skipped, text.len - skipped) : text;
    bool is_found = false;
    *out = (struct dashboard_account){"", ""};
    for (unsigned number = 1; text.len > 0; number++) {
        struct dashboard_account account;
        enum line line = take_line(&text, &account);
        if (line == LINE_ACCOUNT && !is_found) {
            *out = account;
            is_found = strcmp(account.name, name) == 0;
        } else if (line == LINE_INVALID && cb_buf_len(error) == 0) {
            cb_buf_printf(error,
                          "%s, line %u: expected NAME:HASH with bcrypt, SHA-2 crypt or yescrypt; "
                          "set the password with 'htpasswd -B'",
                          path, number);
        }
    }
    cb_buf_fini(&file);
    return is_found;
}

static void log_invalid(struct cb_buf *error)
{
    if (cb_buf_len(error) > 0) {
        cb_log(CB_LOG_ERROR, "dashboard.users_invalid", "err=\"%.*s\"",
               CTL_TEXT(cb_buf_span(error)));
    }
    cb_buf_clear(error);
}

bool dashboard_users_check(const char *path, struct cb_buf *error)
{
    struct dashboard_account any;
    (void)scan(path, "", &any, error);
    if (any.name[0] != '\0') {
        log_invalid(error);
        return load_libcrypt(error);
    }
    if (cb_buf_len(error) == 0) {
        cb_buf_printf(error, "%s has no users; add one with 'htpasswd -B'", path);
    }
    return false;
}

/* An unknown name costs a hash too, so that the time does not reveal which names exist. */
bool dashboard_users_verify(const char *path,
                            struct dashboard_account *account,
                            const char *password)
{
    struct cb_buf error = CB_BUF_NULL;
    struct dashboard_account found;
    struct crypt_data *data = cb_calloc(1, sizeof(*data));
    bool is_known = scan(path, account->name, &found, &error);
    const char *hash = hash_password(password, found.hash, data, (int)sizeof(*data));
    bool ok = is_known && dashboard_guard_is_secret(hash, found.hash);
    if (ok) {
        *account = found;
    }
    log_invalid(&error);
    cb_buf_fini(&error);
    cb_free(data);
    return ok;
}

static bool find(const char *path, const char *name, struct dashboard_account *out)
{
    struct cb_buf ignored = CB_BUF_NULL;
    bool is_known = scan(path, name, out, &ignored);
    cb_buf_fini(&ignored);
    return is_known;
}

bool dashboard_users_has_name(const char *path, const char *name)
{
    struct dashboard_account found;
    return find(path, name, &found);
}

bool dashboard_users_has(const char *path, const struct dashboard_account *account)
{
    struct dashboard_account found;
    return find(path, account->name, &found) && strcmp(found.hash, account->hash) == 0;
}
