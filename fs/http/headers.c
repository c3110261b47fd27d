/* Parses and formats the values of HTTP headers; see headers.h. */
#include "http/headers.h"

#include <stdio.h>
#include <time.h>

/* ---- words ---- */

static struct slice rest_of(struct slice text, size_t from)
{
    return slice_of(text.data + from, text.size - from);
}

static bool take_char(struct slice *text, char c)
{
    if (text->size == 0 || text->data[0] != (uint8_t)c)
        return false;
    *text = rest_of(*text, 1);
    return true;
}

static bool is_space(uint8_t c)
{
    return c == ' ' || c == '\t';
}

static struct slice trim(struct slice text)
{
    while (text.size > 0 && is_space(text.data[0]))
        text = rest_of(text, 1);
    while (text.size > 0 && is_space(text.data[text.size - 1]))
        text.size--;
    return text;
}

/* Returns the trimmed text before the first `separator`, and advances *text past the separator.
 * Without a separator, consumes and returns all of the text. */
static struct slice take_until(struct slice *text, char separator)
{
    const uint8_t *end = text->size > 0 ? memchr(text->data, separator, text->size) : NULL;
    struct slice taken = end ? slice_of(text->data, (size_t)(end - text->data)) : *text;
    *text = rest_of(*text, taken.size + (end != NULL));
    return trim(taken);
}

/* Returns true if `text` begins with `word`, ignoring case. */
static bool begins_with(struct slice text, const char *word)
{
    size_t size = strlen(word);
    return text.size >= size && strncasecmp((const char *)text.data, word, size) == 0;
}

static bool is_word(struct slice text, const char *word)
{
    return text.size == strlen(word) && begins_with(text, word);
}

/* Parses the decimal number at the start of *text, saturating at UINT64_MAX, and advances *text
 * past it. Returns false if there is no digit. */
static bool take_number(struct slice *text, uint64_t *ret)
{
    uint64_t number = 0;
    size_t size = 0;
    for (; size < text->size && text->data[size] >= '0' && text->data[size] <= '9'; size++) {
        uint64_t digit = (uint64_t)(text->data[size] - '0');
        number = number > (UINT64_MAX - digit) / 10 ? UINT64_MAX : number * 10 + digit;
    }
    *text = rest_of(*text, size);
    *ret = number;
    return size > 0;
}

bool number_read(struct slice text, uint64_t *ret)
{
    uint64_t number;
    if (!take_number(&text, &number) || text.size > 0 || number == UINT64_MAX)
        return false;
    *ret = number;
    return true;
}

/* ---- Range ---- */

/* Parses one byte range (A-B, A- or -N) into an offset and a count within a file of `size` bytes.
 * Returns RANGE_WHOLE if it is malformed, and RANGE_NOTHING if it selects no byte. */
static enum range_wants read_part(struct slice text, uint64_t size, struct range *ret)
{
    uint64_t first, last = UINT64_MAX;
    if (take_char(&text, '-')) {
        if (!take_number(&text, &last) || text.size > 0)
            return RANGE_WHOLE;
        *ret = (struct range){size - min_u64(last, size), min_u64(last, size)};
        return last == 0 ? RANGE_NOTHING : size == 0 ? RANGE_WHOLE : RANGE_PART;
    }
    if (!take_number(&text, &first) || !take_char(&text, '-'))
        return RANGE_WHOLE;
    if (text.size > 0 && (!take_number(&text, &last) || text.size > 0 || last < first))
        return RANGE_WHOLE;
    if (first >= size)
        return RANGE_NOTHING;
    *ret = (struct range){first, min_u64(last, size - 1) - first + 1};
    return RANGE_PART;
}

enum range_wants range_read(struct slice header, uint64_t size, struct range *ret)
{
    enum range_wants wants = RANGE_WHOLE;
    struct range part = {0, 0}, found = part;
    if (!is_word(take_until(&header, '='), "bytes"))
        return RANGE_WHOLE;
    while (header.size > 0) {
        struct slice one = take_until(&header, ',');
        if (one.size == 0)
            continue;
        enum range_wants one_wants = read_part(one, size, &part);
        if (one_wants == RANGE_WHOLE || (one_wants == RANGE_PART && wants == RANGE_PART))
            return RANGE_WHOLE;
        if (one_wants == RANGE_PART)
            found = part;
        if (wants != RANGE_PART)
            wants = one_wants;
    }
    if (wants == RANGE_PART)
        *ret = found;
    return wants;
}

/* ---- tags ---- */

void tag_write(const struct toystore_op *version, char ret[TAG_SIZE])
{
    char *to = ret;
    *to++ = '"';
    for (size_t i = 0; i < sizeof version->session; i++)
        to += sprintf(to, "%02x", version->session[i]);
    sprintf(to, "-%llx\"", (unsigned long long)version->sequence);
}

/* Removes the next entity tag from the list and sets *ret to it, with its quotes; *ret_weak tells
 * whether it had the prefix W/. Returns false if the list has ended or is malformed. */
static bool take_tag(struct slice *list, struct slice *ret, bool *ret_weak)
{
    while (take_char(list, ',') || take_char(list, ' ') || take_char(list, '\t'))
        ;
    bool weak = list->size > 1 && memcmp(list->data, "W/", 2) == 0;
    struct slice tag = rest_of(*list, weak ? 2 : 0);
    const uint8_t *end =
        tag.size > 1 && tag.data[0] == '"' ? memchr(tag.data + 1, '"', tag.size - 1) : NULL;
    if (end == NULL)
        return false;
    tag.size = (size_t)(end + 1 - tag.data);
    *list = slice_of(end + 1, list->size - (size_t)(end + 1 - list->data));
    *ret = tag;
    *ret_weak = weak;
    return true;
}

bool tags_have(struct slice header, struct slice tag, bool weakly)
{
    struct slice one;
    bool weak, has = is_word(trim(header), "*");
    while (!has && take_tag(&header, &one, &weak))
        has = slice_equal(one, tag) && (weakly || !weak);
    return has;
}

/* Parses an entity tag from tag_write(), without its quotes, back into a version. Returns false if
 * the text has another form. */
static bool read_version(struct slice text, struct toystore_op *ret)
{
    struct toystore_op version = {.sequence = 0};
    size_t session_size = 2 * sizeof version.session, at = 0;
    if (text.size < session_size + 2 || text.size > session_size + 17 ||
        text.data[session_size + 1] == '0') /* sequence 0 would match any version */
        return false;
    for (; at < text.size; at++) {
        int digit = hex_value(text.data[at]);
        if (at == session_size ? text.data[at] != '-' : digit < 0)
            return false;
        if (at < session_size)
            version.session[at / 2] = (uint8_t)(version.session[at / 2] << 4 | digit);
        else if (at > session_size)
            version.sequence = version.sequence << 4 | (uint64_t)digit;
    }
    *ret = version;
    return true;
}

/* Extracts the single version that the header's entity tags name. Also accepts a version without
 * quotes, because scripts strip them. */
enum tags_name tags_read(struct slice header, struct toystore_op *ret)
{
    struct toystore_op version = {.sequence = 0};
    struct slice one;
    unsigned versions = 0;
    bool weak;
    if (read_version(trim(header), ret))
        return TAGS_VERSION;
    while (take_tag(&header, &one, &weak))
        versions += !weak && read_version(slice_of(one.data + 1, one.size - 2), &version);
    if (header.size > 0 || versions > 1)
        return TAGS_MALFORMED;
    if (versions == 0)
        return TAGS_UNKNOWN;
    *ret = version;
    return TAGS_VERSION;
}

bool tags_well_formed(struct slice header)
{
    struct toystore_op version;
    struct slice one;
    bool weak;
    if (is_word(trim(header), "*") || read_version(trim(header), &version))
        return true;
    while (take_tag(&header, &one, &weak))
        ;
    return header.size == 0;
}

/* ---- dates: the program has no locale, so names are English ---- */

void date_write(int64_t seconds, char ret[DATE_SIZE])
{
    time_t at = (time_t)seconds;
    struct tm parts;
    if (!gmtime_r(&at, &parts) || !strftime(ret, DATE_SIZE, "%a, %d %b %Y %H:%M:%S GMT", &parts))
        ret[0] = '\0';
}

bool date_read(struct slice header, int64_t *ret_seconds)
{
    static const char *const formats[] = {"%a, %d %b %Y %H:%M:%S GMT", "%a, %d-%b-%y %H:%M:%S GMT",
                                          "%a %b %e %H:%M:%S %Y"};
    char text[DATE_SIZE] = "";
    header = trim(header);
    if (header.size == 0 || header.size >= sizeof text)
        return false;
    memcpy(text, header.data, header.size);
    for (size_t i = 0; i < ARRAY_COUNT(formats); i++) {
        struct tm parts = {0};
        if (strptime(text, formats[i], &parts) == text + header.size) {
            *ret_seconds = timegm(&parts);
            return true;
        }
    }
    return false;
}

/* ---- target, host, origin and password ---- */

bool target_read(const char **target, struct slice *ret_authority)
{
    struct slice text = slice_str(*target);
    size_t scheme = begins_with(text, "http://") ? 7 : begins_with(text, "https://") ? 8 : 0;
    if (scheme == 0)
        return false;
    *ret_authority = slice_of(*target + scheme, strcspn(*target + scheme, "/"));
    *target += scheme + ret_authority->size;
    if (**target == '\0')
        *target = "/";
    return true;
}

bool host_read(struct slice header, char ret[HOST_SIZE])
{
    struct slice text = trim(header), host;
    uint64_t port;
    if (take_char(&text, '[')) {
        if (text.size == 0 || memchr(text.data, ']', text.size) == NULL)
            return false;
        host = take_until(&text, ']');
        if (text.size > 0 && !take_char(&text, ':'))
            return false;
    } else {
        host = take_until(&text, ':');
    }
    bool good = host.size > 0 && host.size < HOST_SIZE && memchr(host.data, 0, host.size) == NULL;
    if (!good || (text.size > 0 && !number_read(text, &port)))
        return false;
    memcpy(ret, host.data, host.size);
    ret[host.size] = '\0';
    return true;
}

bool origin_is(struct slice header, struct slice host)
{
    const uint8_t *mark = header.size > 0 ? memmem(header.data, header.size, "://", 3) : NULL;
    if (mark == NULL)
        return false;
    struct slice there = rest_of(header, (size_t)(mark + 3 - header.data));
    return there.size == host.size &&
           strncasecmp((const char *)there.data, (const char *)host.data, host.size) == 0;
}

static bool decode_base64(struct slice text, struct buf *out)
{
    static const char digits[] = "ABCDEFGHIJKLMNOPQRSTUVWXYZabcdefghijklmnopqrstuvwxyz0123456789+/";
    uint32_t bits = 0;
    unsigned count = 0;
    while (text.size > 0 && text.data[text.size - 1] == '=')
        text.size--;
    for (size_t i = 0; i < text.size; i++) {
        const char *digit = memchr(digits, text.data[i], sizeof digits - 1);
        if (digit == NULL)
            return false;
        bits = bits << 6 | (uint32_t)(digit - digits);
        count += 6;
        if (count >= 8) {
            count -= 8;
            uint8_t byte = (uint8_t)(bits >> count);
            buf_append(out, &byte, 1);
        }
    }
    return true;
}

/* Decodes a Basic Authorization header, which has NAME:PASSWORD in base64, and appends the two
 * parts to the buffers. Returns false if the header has another form. */
bool password_read(struct slice header, struct buf *ret_name, struct buf *ret_password)
{
    struct buf pair = {0};
    struct slice text = trim(header);
    bool good = is_word(take_until(&text, ' '), "basic") && decode_base64(trim(text), &pair);
    struct slice bytes = buf_slice(&pair);
    const uint8_t *colon = good && bytes.size > 0 ? memchr(bytes.data, ':', bytes.size) : NULL;
    if (colon) {
        buf_append(ret_name, bytes.data, (size_t)(colon - bytes.data));
        buf_append(ret_password, colon + 1, bytes.size - (size_t)(colon + 1 - bytes.data));
    }
    buf_free(&pair);
    return colon != NULL;
}

/* ---- types and their parameters ---- */

bool header_is(struct slice header, const char *type)
{
    return is_word(take_until(&header, ';'), type);
}

/* Sets *ret to the text before the next unescaped quote, and advances *text past that quote.
 * Returns false if there is none. */
static bool take_quoted(struct slice *text, struct slice *ret)
{
    size_t size = 0;
    while (size < text->size && text->data[size] != '"')
        size += text->data[size] == '\\' ? 2 : 1;
    if (size >= text->size)
        return false;
    *ret = slice_of(text->data, size);
    *text = rest_of(*text, size + 1);
    return true;
}

bool header_parameter(struct slice header, const char *name, struct slice *ret)
{
    take_until(&header, ';');
    while (header.size > 0) {
        struct slice word = take_until(&header, '='), value;
        header = trim(header);
        if (take_char(&header, '"')) {
            if (!take_quoted(&header, &value))
                return false;
            take_until(&header, ';');
        } else {
            value = take_until(&header, ';');
        }
        if (is_word(word, name)) {
            *ret = value;
            return true;
        }
    }
    return false;
}

bool text_take_before(struct slice *text, struct slice mark, struct slice *ret)
{
    const uint8_t *at =
        text->size > 0 ? memmem(text->data, text->size, mark.data, mark.size) : NULL;
    if (at == NULL)
        return false;
    size_t size = (size_t)(at - text->data);
    *ret = slice_of(text->data, size);
    *text = slice_of(at + mark.size, text->size - size - mark.size);
    return true;
}
