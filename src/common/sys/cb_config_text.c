#include "common/sys/cb_config_text.h"

#include <string.h>

#define BLANKS " \t"
#define BYTE_ORDER_MARK "\xef\xbb\xbf"
#define NO_BREAK_SPACE "\xc2\xa0"

void cb_config_text_init(struct cb_config_text *t, char *text)
{
    size_t mark = strlen(BYTE_ORDER_MARK);
    char *to = text;
    const char *from = strncmp(text, BYTE_ORDER_MARK, mark) == 0 ? text + mark : text;
    while (*from != '\0') {
        bool is_space = strncmp(from, NO_BREAK_SPACE, 2) == 0;
        *to++ = is_space ? ' ' : *from;
        from += is_space ? 2 : 1;
    }
    *to = '\0';
    *t = (struct cb_config_text){.rest = text};
}

static char *skip_blanks(char *s)
{
    return s + strspn(s, BLANKS);
}

static bool is_over(char *s)
{
    s = skip_blanks(s);
    return *s == '\0' || *s == '#';
}

static char *take_line(struct cb_config_text *t)
{
    char *line = t->rest;
    char *end = line + strcspn(line, "\r\n");
    t->rest = end + (strncmp(end, "\r\n", 2) == 0 ? 2 : *end != '\0');
    t->line++;
    *end = '\0';
    return line;
}

static void read_value(struct cb_config_text *t, char *value)
{
    char *end = value;
    if (*value == '"' || *value == '\'') {
        end = strchr(value + 1, *value);
        if (end == NULL || !is_over(end + 1)) {
            t->error = "a value that begins with a quote must end with the same quote";
            return;
        }
        value++;
    } else {
        while (!is_over(end)) {
            end = skip_blanks(end);
            end += strcspn(end, BLANKS);
        }
    }
    *end = '\0';
    t->value = value;
}

static void read_setting(struct cb_config_text *t, char *key)
{
    char *key_end = key + strcspn(key, BLANKS "=");
    char *sign = skip_blanks(key_end);
    t->key = key;
    t->value = NULL;
    t->error = NULL;
    if (*key == '[') {
        t->error = "this file has no sections; remove the line";
    } else if (*sign == '=' && key_end > key) {
        read_value(t, skip_blanks(sign + 1));
    } else if (!is_over(sign)) {
        t->error = "write a setting as 'key = value', or begin a comment with '#'";
    }
    *key_end = '\0';
}

bool cb_config_text_next(struct cb_config_text *t)
{
    while (*t->rest != '\0') {
        char *line = take_line(t);
        if (!is_over(line)) {
            read_setting(t, skip_blanks(line));
            return true;
        }
    }
    return false;
}
