/* See mistyped_values.h. The first rule that matches gives the warning. */
#include "options/mistyped_values.h"

#include "base/text_file.h"

#include <arpa/inet.h>
#include <ctype.h>
#include <stdlib.h>
#include <strings.h>

#define BLANKS " \t\r\n"

bool switch_word_parse(const char *word, bool *ret_is_on)
{
    static const char *const words[] = {"off", "on", "no", "yes", "false", "true"};
    for (size_t i = 0; i < ARRAY_COUNT(words); i++) {
        if (strcasecmp(word, words[i]) == 0) {
            *ret_is_on = i % 2 == 1;
            return true;
        }
    }
    return false;
}

bool is_switch_word(const char *word)
{
    bool is_on = false;
    return switch_word_parse(word, &is_on);
}

static bool has_comment(const char *value)
{
    return strpbrk(value, "#;") != NULL || strstr(value, " //") != NULL;
}

/* A path may contain spaces and colons, so those separate a list only before another path. */
static bool is_list(enum mistyped_kind kind, const char *value)
{
    if (strpbrk(value, ",*") != NULL || value[0] == '{' ||
        (value[0] == '[' && value[strlen(value) - 1] == ']' && kind != MISTYPED_HOST))
        return true;
    if (kind != MISTYPED_KEY && (kind != MISTYPED_PATH || value[0] != '/') &&
        strpbrk(value, BLANKS) != NULL)
        return true;
    for (const char *at = value; (at = strpbrk(at, BLANKS ":")) != NULL; at++)
        if (at[1] == '/' || at[1] == '~')
            return true;
    return strstr(value, "/{") != NULL ||
           (strchr(value, '{') != NULL && strstr(value, "..") != NULL);
}

static bool has_quotes(const char *value)
{
    return value[0] == '"' || value[0] == '\'' || starts_with(value, "“") ||
           starts_with(value, "‘") || starts_with(value, "„");
}

static bool has_blank_end(const char *value)
{
    size_t size = strlen(value);
    return size > 0 &&
           (isspace((unsigned char)value[0]) || isspace((unsigned char)value[size - 1]));
}

/* The resolver reads 7946 as 0.0.31.10, 10.0.1 as 10.0.0.1, and 10.0.0.010 as 10.0.0.8. */
static bool is_odd_address(const char *value)
{
    struct in_addr address;
    const char *colon = strchr(value, ':');
    if (colon != NULL && strchr(colon + 1, ':') != NULL)
        return false;
    char *host = base_string(slice_of(value, strcspn(value, ":")));
    bool is_odd = inet_aton(host, &address) != 0 && inet_pton(AF_INET, host, &address) != 1;
    free(host);
    return is_odd;
}

const char *mistyped_text(enum mistyped_kind kind, const char *value)
{
    if (text_has_invisible(value))
        return "the value has a no-break space or another invisible character, and so differs from "
               "a value that looks the same; if that is a mistake, type it again";
    if (has_blank_end(value))
        return "the white space at its beginning or end is part of the value; if that is a "
               "mistake, remove it";
    if (value[0] == '~')
        return "~ is an ordinary character here, and does not mean a home directory; for that, "
               "write the full path";
    if (strpbrk(value, "$`") != NULL)
        return "variables and commands are not expanded here; if this is one, write its result";
    if (has_comment(value))
        return "all of this is the value, including any comment or further item; if that is a "
               "mistake, remove the rest";
    if (is_list(kind, value))
        return "this is taken as one value, not as a list or a pattern; give one value, or repeat "
               "an option that allows it";
    if (has_quotes(value))
        return "the quotes are part of the value; if that is a mistake, remove them";
    if (starts_with(value, "--") || value[0] == '=')
        return "this is taken as the value; check whether a value is missing before it, or an = "
               "is repeated";
    if (is_switch_word(value) || strcasecmp(value, "none") == 0)
        return "this word is taken as a name, and turns nothing on or off; for the default, omit "
               "the option";
    if (kind == MISTYPED_HOST && is_odd_address(value))
        return "this is taken as an abbreviated or octal IP address, not as a port; write four "
               "numbers without leading zeros";
    return NULL;
}
