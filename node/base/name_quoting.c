/* Quotes names; see name_quoting.h. Each thread reuses a ring of buffers, which is freed when it
 * ends. */
#include "base/name_quoting.h"

#include "base/utf8.h"

#include <pthread.h>
#include <stdio.h>
#include <stdlib.h>

struct results {
    struct buf ring[QUOTE_RESULTS + 1];
    size_t next;
};

static pthread_key_t results_key;

static void results_free(void *context)
{
    struct results *results = context;
    for (size_t i = 0; i < ARRAY_COUNT(results->ring); i++)
        buf_free(&results->ring[i]);
    free(results);
}

static void results_create_key(void)
{
    if (pthread_key_create(&results_key, results_free) != 0)
        base_out_of_memory(sizeof(struct results));
}

/* Returns an empty buffer in which a result of `size_max` bytes fits. Only this step allocates, so
 * only this step can change errno. */
static struct buf *result_begin(size_t size_max)
{
    static pthread_once_t once = PTHREAD_ONCE_INIT;
    int saved_errno = errno;
    pthread_once(&once, results_create_key);
    struct results *results = pthread_getspecific(results_key);
    if (results == NULL) {
        results = base_alloc(sizeof *results);
        if (pthread_setspecific(results_key, results) != 0)
            base_out_of_memory(sizeof *results);
    }
    struct buf *out = &results->ring[results->next++ % ARRAY_COUNT(results->ring)];
    out->size = 0;
    buf_reserve(out, size_max + 1);
    errno = saved_errno;
    return out;
}

/* Returns a buffer that fits any quoting of `name`: 4 characters per byte, and 32 around them. */
static struct buf *result_begin_for(struct slice name)
{
    return result_begin(4 * name.size + 32);
}

static const char *result_end(struct buf *out)
{
    buf_append(out, "", 1);
    return (const char *)buf_slice(out).data;
}

static void append_octal(struct buf *out, uint8_t byte)
{
    char escape[] = {'\\', (char)('0' + (byte >> 6)), (char)('0' + (byte >> 3 & 7)),
                     (char)('0' + (byte & 7))};
    buf_append(out, escape, sizeof escape);
}

static void append_unsafe(struct buf *out, uint8_t byte)
{
    if (byte == '\n' || byte == '\t')
        buf_append_text(out, byte == '\n' ? "\\n" : "\\t");
    else
        append_octal(out, byte);
}

static bool contains(struct slice bytes, char byte)
{
    return bytes.size > 0 && memchr(bytes.data, byte, bytes.size) != NULL;
}

/* ---- characters ---- */

bool quote_is_unsafe_character(uint32_t character)
{
    return character < 0x20 || (character >= 0x7f && character < 0xa0) ||
           (character >= 0x2028 && character <= 0x202e) ||
           (character >= 0x2066 && character <= 0x2069);
}

/* Returns the size of the safe character at offset `at`, or 0 if the byte there must be escaped. */
static size_t safe_size(struct slice bytes, size_t at)
{
    uint32_t character = 0;
    size_t size = utf8_decode(slice_of(bytes.data + at, bytes.size - at), &character);
    return quote_is_unsafe_character(character) ? 0 : size;
}

bool quote_is_safe(struct slice bytes)
{
    for (size_t at = 0, size = 0; at < bytes.size; at += size) {
        size = safe_size(bytes, at);
        if (size == 0)
            return false;
    }
    return true;
}

/* ---- terminals and logs ---- */

/* Appends `name` with C escapes. If any byte beyond ASCII is unsafe, all of them are escaped: the
 * name is probably in another encoding, in which the rest is UTF-8 only by chance. */
static void append_escaped(struct buf *out, struct slice name)
{
    bool is_text = true;
    for (size_t at = 0, size = 0; is_text && at < name.size; at += size) {
        size = name.data[at] < 0x80 ? 1 : safe_size(name, at);
        is_text = size > 0;
    }
    for (size_t at = 0; at < name.size; at++) {
        uint8_t byte = name.data[at];
        if (byte == '"' || byte == '\\')
            buf_append_text(out, "\\");
        if (byte < 0x80 ? quote_is_unsafe_character(byte) : !is_text)
            append_unsafe(out, byte);
        else
            buf_append(out, &byte, 1);
    }
}

const char *quote_escaped(struct slice name)
{
    struct buf *out = result_begin_for(name);
    append_escaped(out, name);
    return result_end(out);
}

const char *quote_name_bytes(struct slice name)
{
    bool is_ordinary = quote_is_safe(name) && !contains(name, '"') && !contains(name, '\\');
    struct buf *out = result_begin_for(name);
    buf_append_text(out, is_ordinary ? "" : "\"");
    append_escaped(out, name);
    buf_append_text(out, is_ordinary ? "" : "\"");
    return result_end(out);
}

const char *quote_name(const char *name)
{
    return quote_name_bytes(slice_str(name));
}

const char *quote_text_bytes(struct slice text)
{
    struct buf *out = result_begin_for(text);
    for (size_t at = 0; at < text.size;) {
        size_t size = safe_size(text, at);
        if (size == 0)
            append_unsafe(out, text.data[at]);
        buf_append(out, text.data + at, size);
        at += max_size(size, 1);
    }
    return result_end(out);
}

const char *quote_text(const char *text)
{
    return quote_text_bytes(slice_str(text));
}

const char *quote_nothing(struct slice bytes)
{
    struct buf *out = result_begin(bytes.size);
    buf_append(out, bytes.data, bytes.size);
    return result_end(out);
}

/* ---- JSON ---- */

static const char digits[] = "0123456789abcdef";

const char *quote_hex(struct slice bytes)
{
    struct buf *out = result_begin(2 * bytes.size);
    for (size_t at = 0; at < bytes.size; at++) {
        buf_append(out, &digits[bytes.data[at] >> 4], 1);
        buf_append(out, &digits[bytes.data[at] & 0xf], 1);
    }
    return result_end(out);
}

struct slice quote_unhex(const char *hex)
{
    size_t size = strspn(hex, digits) / 2;
    struct buf *out = result_begin(size);
    for (size_t at = 0; at < size; at++) {
        uint8_t byte = (uint8_t)((strchr(digits, hex[2 * at]) - digits) * 16 +
                                 (strchr(digits, hex[2 * at + 1]) - digits));
        buf_append(out, &byte, 1);
    }
    return slice_of(result_end(out), size);
}

void quote_append_json(struct buf *out, struct slice encoded)
{
    for (size_t at = 0, size = 0; at < encoded.size; at += max_size(size, 1)) {
        uint32_t character = 0xfffd;
        size = utf8_decode(slice_of(encoded.data + at, encoded.size - at), &character);
        if (size > 0 && (character < 0x20 || !quote_is_unsafe_character(character))) {
            buf_append(out, encoded.data + at, size);
        } else {
            char escaped[16];
            snprintf(escaped, sizeof escaped, "\\u%04x", character);
            buf_append_text(out, escaped);
        }
    }
}

const char *quote_json(const char *encoded)
{
    struct buf *out = result_begin(strlen("\\u007f") * strlen(encoded));
    quote_append_json(out, slice_str(encoded));
    return result_end(out);
}

/* ---- shells ---- */

static bool is_plain_word(struct slice name)
{
    for (size_t at = 0; at < name.size; at++) {
        uint8_t byte = name.data[at];
        bool is_letter = (byte | 0x20) >= 'a' && (byte | 0x20) <= 'z';
        bool is_digit = byte >= '0' && byte <= '9';
        if (!is_letter && !is_digit && !contains(slice_str("_-+.,/:@"), (char)byte))
            return false;
    }
    return name.size > 0;
}

/* Appends `name` with escapes that printf(1) and $'...' read alike. Besides the quote and the
 * backslash, printf would interpret "%" and a leading "-", and an interactive bash "!". */
static void append_shell_escapes(struct buf *out, struct slice name)
{
    for (size_t at = 0; at < name.size; at++) {
        uint8_t byte = name.data[at];
        if (byte >= 0x80 || quote_is_unsafe_character(byte) || (at == 0 && byte == '-') ||
            contains(slice_str("'\"\\%!"), (char)byte))
            append_unsafe(out, byte);
        else
            buf_append(out, &byte, 1);
    }
}

static const char *shell_word(const char *prefix, struct slice name)
{
    struct buf *out = result_begin_for(name);
    buf_append_text(out, prefix);
    if (contains(name, '\0')) {
        buf_append_text(out, "\"${name_with_NUL?}\"");
    } else if (is_plain_word(name)) {
        buf_append(out, name.data, name.size);
    } else if (quote_is_safe(name)) {
        buf_append_text(out, "'");
        for (size_t at = 0; at < name.size; at++) {
            if (name.data[at] == '\'')
                buf_append_text(out, "'\\''");
            else
                buf_append(out, name.data + at, 1);
        }
        buf_append_text(out, "'");
    } else {
        /* A command substitution would drop a newline at the end. */
        bool ends_line = name.data[name.size - 1] == '\n';
        buf_append_text(out, ends_line ? "$'" : "\"$(printf '");
        append_shell_escapes(out, name);
        buf_append_text(out, ends_line ? "'" : "')\"");
    }
    return result_end(out);
}

const char *quote_shell_bytes(struct slice name)
{
    return shell_word("", name);
}

const char *quote_shell(const char *name)
{
    return shell_word("", slice_str(name));
}

const char *quote_shell_operand(struct slice name)
{
    return shell_word(name.size > 0 && name.data[0] == '-' ? "-- " : "", name);
}
