/* text_file: reads text files in the encodings that editors save; see text_file.h. */
#include "base/text_file.h"

#include "base/buf.h"
#include "base/byte_order.h"
#include "base/utf8.h"

#include <ctype.h>
#include <stdio.h>
#include <stdlib.h>
#include <sys/stat.h>
#include <unistd.h>

/* ---- encodings ---- */

static void put_character(struct buf *out, uint32_t c)
{
    uint8_t bytes[4];
    size_t size;
    if (c < 0x80) {
        bytes[0] = (uint8_t)c;
        size = 1;
    } else if (c < 0x800) {
        bytes[0] = (uint8_t)(0xc0 | c >> 6);
        size = 2;
    } else if (c < 0x10000) {
        bytes[0] = (uint8_t)(0xe0 | c >> 12);
        size = 3;
    } else {
        bytes[0] = (uint8_t)(0xf0 | c >> 18);
        size = 4;
    }
    for (size_t i = 1; i < size; i++)
        bytes[i] = (uint8_t)(0x80 | (c >> 6 * (size - 1 - i) & 0x3f));
    buf_append(out, bytes, size);
}

static bool is_high_surrogate(uint32_t unit)
{
    return unit >= 0xd800 && unit < 0xdc00;
}

static bool is_low_surrogate(uint32_t unit)
{
    return unit >= 0xdc00 && unit < 0xe000;
}

/* Converts UTF-16 to UTF-8. Returns false for an unpaired surrogate or an odd number of bytes. */
static bool from_utf16(struct slice bytes, bool big_endian, struct buf *out)
{
    uint32_t high = 0;
    for (size_t i = 0; i + 1 < bytes.size; i += 2) {
        uint32_t unit =
            (uint32_t)(big_endian ? load_be(bytes.data + i, 2) : load_le(bytes.data + i, 2));
        if (high ? !is_low_surrogate(unit) : is_low_surrogate(unit))
            return false;
        if (is_high_surrogate(unit)) {
            high = unit;
            continue;
        }
        put_character(out, high ? 0x10000 + ((high - 0xd800) << 10) + unit - 0xdc00 : unit);
        high = 0;
    }
    return high == 0 && bytes.size % 2 == 0;
}

/* ---- lines ---- */

static int check_utf8(struct slice text, char *error, size_t error_size)
{
    unsigned line = 1;
    for (size_t at = 0; text.data != NULL && at < text.size;) {
        uint32_t character = 0;
        size_t size = utf8_decode(slice_of(text.data + at, text.size - at), &character);
        if (size == 0 || character == 0) {
            snprintf(error, error_size, "line %u is not valid text; save the file in UTF-8", line);
            return -EILSEQ;
        }
        line += text.data[at] == '\n';
        at += size;
    }
    return 0;
}

static void normalize_newlines(struct buf *text)
{
    if (text->blob == NULL)
        return;
    uint8_t *data = text->blob->data;
    size_t to = 0;
    for (size_t from = 0; from < text->size; from++) {
        bool is_cr = data[from] == '\r';
        if (is_cr && from + 1 < text->size && data[from + 1] == '\n')
            continue;
        data[to++] = is_cr ? '\n' : data[from];
    }
    text->size = to;
}

static bool begins(struct slice bytes, const char *with, size_t size)
{
    return bytes.size >= size && memcmp(bytes.data, with, size) == 0;
}

int text_convert(struct slice bytes, char **ret_text, char *error, size_t error_size)
{
    struct buf text = {0};
    bool has_bom = begins(bytes, "\xff\xfe", 2) || begins(bytes, "\xfe\xff", 2), complete = true;
    bool big_endian = begins(bytes, "\xfe\xff", 2) || (bytes.size > 1 && bytes.data[0] == 0);
    if (has_bom || (bytes.size > 1 && (bytes.data[0] == 0) != (bytes.data[1] == 0)))
        complete = from_utf16(slice_of(bytes.data + 2 * has_bom, bytes.size - 2 * has_bom),
                              big_endian, &text);
    else
        buf_append(&text, bytes.data, bytes.size);
    size_t bom_size = begins(buf_slice(&text), "\xef\xbb\xbf", 3) ? 3 : 0;
    normalize_newlines(&text);
    struct slice all = buf_slice(&text);
    all = slice_of(all.size ? all.data + bom_size : NULL, all.size - bom_size);
    int status = complete ? check_utf8(all, error, error_size) : -EILSEQ;
    if (!complete)
        snprintf(error, error_size, "the file ends in the middle of a character; save it in UTF-8");
    if (status == 0)
        *ret_text = base_string(all);
    buf_free(&text);
    return status;
}

int text_read(const char *path, char **ret_text, char *error, size_t error_size)
{
    FILE *file = fopen(path, "re");
    if (file == NULL) {
        int status = -errno;
        snprintf(error, error_size, "%s", strerror(-status));
        return status;
    }
    struct buf bytes = {0};
    buf_reserve(&bytes, TEXT_SIZE_MAX + 1);
    errno = EIO;
    bytes.size = fread(bytes.blob->data, 1, TEXT_SIZE_MAX + 1, file);
    int status = ferror(file) ? -errno : bytes.size > TEXT_SIZE_MAX ? -EFBIG : 0;
    fclose(file);
    if (status < 0)
        snprintf(error, error_size, "%s", strerror(-status));
    else
        status = text_convert(buf_slice(&bytes), ret_text, error, error_size);
    buf_free(&bytes);
    return status;
}

static char *trim(char *text)
{
    while (isspace((unsigned char)*text))
        text++;
    char *end = text + strlen(text);
    while (end > text && isspace((unsigned char)end[-1]))
        *--end = '\0';
    return text;
}

char *text_line(char **rest)
{
    if (*rest == NULL || **rest == '\0')
        return NULL;
    return trim(strsep(rest, "\n"));
}

char *text_value(char *word)
{
    word = trim(word);
    char quote = *word;
    char *end = quote == '"' || quote == '\'' ? strchr(word + 1, quote) : NULL;
    const char *after = end ? end + 1 : "";
    while (isspace((unsigned char)*after))
        after++;
    if (end && (*after == '\0' || *after == '#')) {
        *end = '\0';
        return word + 1;
    }
    for (char *at = word; *at; at++)
        if (*at == '#' && (at == word || isspace((unsigned char)at[-1]))) {
            *at = '\0';
            break;
        }
    return trim(word);
}

/* ---- files that are reloaded ---- */

char *text_path(const char *path)
{
    char *directory = path[0] == '/' ? NULL : getcwd(NULL, 0), *absolute = NULL;
    if (directory == NULL || asprintf(&absolute, "%s/%s", directory, path) < 0)
        absolute = base_string(slice_str(path));
    free(directory);
    return absolute;
}

bool text_changed(const char *path, struct text_stamp *seen)
{
    struct stat st;
    if (stat(path, &st) < 0)
        return false;
    struct text_stamp now = {.device = st.st_dev,
                             .inode = st.st_ino,
                             .size = (uint64_t)st.st_size,
                             .changed_ns =
                                 st.st_ctim.tv_sec * (int64_t)1000000000 + st.st_ctim.tv_nsec};
    bool changed = now.device != seen->device || now.inode != seen->inode ||
                   now.size != seen->size || now.changed_ns != seen->changed_ns;
    *seen = now;
    return changed;
}

size_t text_invisible_size(const char *at)
{
    static const char *const invisibles[] = {"\x1a", "\xc2\xa0", "\xe2\x80\xaf", "\xe2\x80\x8b",
                                             "\xef\xbb\xbf"};
    for (size_t i = 0; i < ARRAY_COUNT(invisibles); i++)
        if (strncmp(at, invisibles[i], strlen(invisibles[i])) == 0)
            return strlen(invisibles[i]);
    return 0;
}

char *text_trim_invisible(char *text)
{
    char *first = NULL, *end = text;
    for (char *at = text; *at != '\0';) {
        size_t blank_size = isspace((unsigned char)*at) ? 1 : text_invisible_size(at);
        if (blank_size == 0) {
            first = first != NULL ? first : at;
            end = at + 1;
        }
        at += max_size(blank_size, 1);
    }
    *end = '\0';
    return first != NULL ? first : end;
}

bool text_has_invisible(const char *text)
{
    for (; *text != '\0'; text++)
        if (text_invisible_size(text) > 0)
            return true;
    return false;
}
