/* The filters of a bug report; see redact.h. */
#include "cli/parse/redact.h"

#include <ctype.h>
#include <fnmatch.h>
#include <stdio.h>
#include <stdlib.h>

/* ---- options ---- */

enum option_class redact_classify_option(const char *name)
{
    static const struct {
        const char *name, *type;
    } options[] = {
#define OPTION(field, name, type, default, low, high, argument, help) {name, #type},
#define MORE(field, name, type, high, argument, help)                 {name, #type},
#include "options/program_options.def"
#include <toystore/options.def>
#undef OPTION
#undef MORE
        {"config", ""}, {"root", ""},   {"timeout", ""},   {"cache", ""},
        {"locks", ""},  {"notify", ""}, {"conflicts", ""}, {"x-systemd.*", "FLAG"}};
    for (size_t i = 0; i < ARRAY_COUNT(options); i++)
        if (fnmatch(options[i].name, name, 0) == 0)
            return strcmp(options[i].type, "FLAG") == 0 ? OPTION_IS_FLAG : OPTION_HAS_VALUE;
    return OPTION_IS_UNKNOWN;
}

/* ---- logs ---- */

/* Returns true if a log line is from toystore, judging by the word before its first ": ". */
static bool is_own_line(struct slice line, enum log_format format)
{
    static const char *const programs[] = {"toystored", "toystored\\[*]", "mount.toystore",
                                           "mount.toystore\\[*]"};
    static const char *const levels[] = {"error", "warning", "info", "debug"};
    const uint8_t *colon = memmem(line.data, line.size, ": ", 2);
    if (format == LOG_OF_PROCESS && line.size > 2 && line.data[0] == '<' && isdigit(line.data[1]) &&
        line.data[2] == '>')
        return true;
    if (colon == NULL)
        return false;
    char *head = base_string(slice_of(line.data, (size_t)(colon - line.data)));
    const char *space = strrchr(head, ' '), *tag = space != NULL ? space + 1 : head;
    bool has_stamp = format == LOG_OF_PROCESS && fnmatch("*-*-*T??:??:??.???Z *", head, 0) == 0;
    bool is_own = format == LOG_OF_JOURNAL && strcmp(tag, "systemd[1]") == 0;
    for (size_t i = 0; i < ARRAY_COUNT(programs); i++)
        is_own = is_own || fnmatch(programs[i], format == LOG_OF_PROCESS ? head : tag, 0) == 0;
    for (size_t i = 0; i < ARRAY_COUNT(levels); i++)
        is_own = is_own || (has_stamp && strcmp(tag, levels[i]) == 0);
    free(head);
    return is_own;
}

/* Appends a log line, without any rejected option text that it quotes, which may be a secret. */
static void append_line(struct slice line, struct buf *out)
{
    static const char *const causes[] = {"want `option = value`", "no such option",
                                         "unexpected argument"};
    static const char gap[] = ": " REDACTED ": ";
    const uint8_t *colon = memmem(line.data, line.size, ": ", 2);
    for (size_t i = 0; colon != NULL && i < ARRAY_COUNT(causes); i++) {
        if (memmem(line.data, line.size, causes[i], strlen(causes[i])) == NULL)
            continue;
        buf_append(out, line.data, (size_t)(colon - line.data));
        buf_append(out, gap, strlen(gap));
        line = slice_str(causes[i]);
        break;
    }
    buf_append(out, line.data, line.size);
    buf_append(out, "\n", 1);
}

void redact_log(struct slice text, enum log_format format, struct buf *out)
{
    for (size_t first = 0, end = 0; first < text.size; first = ++end) {
        while (end < text.size && text.data[end] != '\n' && text.data[end] != '\0')
            end++;
        struct slice line = slice_of(text.data + first, end - first);
        if (is_own_line(line, format))
            append_line(line, out);
    }
}

/* ---- secrets ---- */

static bool is_word_byte(uint8_t byte)
{
    return isalnum(byte) || byte == '-' || byte == '_';
}

static bool looks_generated(struct slice word)
{
    enum { S3_ID_SIZE = 20, PASSWORD_SIZE = 24, S3_SECRET_SIZE = 40, CLUSTER_SECRET_SIZE = 43 };
    size_t upper = 0, lower = 0, digits = 0, hex = 0;
    for (size_t i = 0; word.size >= S3_ID_SIZE && i < word.size; i++) {
        upper += isupper(word.data[i]) != 0;
        lower += islower(word.data[i]) != 0;
        digits += isdigit(word.data[i]) != 0;
        hex += isxdigit(word.data[i]) != 0;
    }
    if (word.size == S3_ID_SIZE)
        return upper + digits == word.size && memcmp(word.data, "TS", 2) == 0;
    if (word.size == S3_SECRET_SIZE) /* a FILEID has this size too */
        return upper + lower + digits == word.size && hex < word.size;
    return (word.size == PASSWORD_SIZE || word.size == CLUSTER_SECRET_SIZE) && upper > 0 &&
           lower > 0;
}

/* Returns the size of the secret with which `text` begins, or 0. */
static size_t known_size(struct slice text, const struct slice *secrets, size_t count)
{
    size_t longest = 0;
    for (size_t i = 0; i < count; i++) {
        size_t size = 0, limit = min_size(text.size, secrets[i].size);
        while (size < limit && text.data[size] == secrets[i].data[size])
            size++;
        longest = max_size(longest, size);
    }
    return longest >= REDACT_MATCH_MIN ? longest : 0;
}

static size_t generated_size(struct slice text)
{
    size_t size = 0;
    while (size < text.size && is_word_byte(text.data[size]))
        size++;
    return looks_generated(slice_of(text.data, size)) ? size : 0;
}

/* Earlier releases have logged a revoked S3 key as the user has named it, which may be its ID.
 * Returns the size of the word at `at` if it is such a key, and no entry gives it as a name. */
static size_t revoked_key_size(struct slice text, size_t at)
{
    static const char before[] = "revoked the S3 key ";
    char added[200];
    size_t size = 0;
    if (at < strlen(before) || memcmp(text.data + at - strlen(before), before, strlen(before)) != 0)
        return 0;
    while (at + size < text.size && text.data[at + size] > ' ' && text.data[at + size] != '"' &&
           text.data[at + size] != '\\')
        size++;
    snprintf(added, sizeof added, "S3 key %.*s for ", (int)min_size(size, sizeof added),
             (const char *)text.data + at);
    return memmem(text.data, text.size, added, strlen(added)) != NULL ? 0 : size;
}

void redact_secrets(struct slice text, const struct slice *secrets, size_t count, struct buf *out)
{
    bool begins_secret[256] = {false}, begins_word = true;
    size_t hidden_end = 0; /* secrets may overlap */
    for (size_t i = 0; i < count; i++)
        if (secrets[i].size > 0)
            begins_secret[secrets[i].data[0]] = true;
    for (size_t at = 0; at < text.size; at++) {
        struct slice rest = slice_of(text.data + at, text.size - at);
        size_t size = max_size(begins_secret[*rest.data] ? known_size(rest, secrets, count) : 0,
                               begins_word ? generated_size(rest) : 0);
        size = max_size(size, begins_word ? revoked_key_size(text, at) : 0);
        if (at >= hidden_end && size > 0)
            buf_append(out, REDACTED, strlen(REDACTED));
        else if (at >= hidden_end)
            buf_append(out, rest.data, 1);
        hidden_end = max_size(hidden_end, at + size);
        /* An escape such as \n separates words, and stays whole. */
        begins_word = (at > 0 && text.data[at - 1] == '\\') ||
                      (!is_word_byte(*rest.data) && *rest.data != '\\');
    }
}
