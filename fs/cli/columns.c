/* Names, sizes and padding in listings; see columns.h. */
#include "cli/columns.h"

#include "base/buf.h"
#include "base/name_quoting.h"
#include "base/utf8.h"
#include "client/size_parser.h"

#include <locale.h>
#include <stdio.h>
#include <unistd.h>
#include <wchar.h>

/* Decodes the character at offset `at`, and returns its size. A byte that is not UTF-8 counts as a
 * character of Latin-1. */
static size_t decode_at(struct slice text, size_t at, uint32_t *ret_character)
{
    *ret_character = text.data[at];
    return max_size(utf8_decode(slice_of(text.data + at, text.size - at), ret_character), 1);
}

/* ---- names ---- */

static bool can_be_piped(struct slice name)
{
    for (size_t at = 0; at < name.size;) {
        uint32_t character = 0;
        at += decode_at(name, at, &character);
        if (quote_is_unsafe_character(character) || (character == '\\' && name.data[0] == '"'))
            return false;
    }
    return true;
}

const char *columns_listed_name(struct slice name)
{
    static int is_terminal = -1;
    if (is_terminal < 0)
        is_terminal = isatty(STDOUT_FILENO);
    return !is_terminal && can_be_piped(name) ? quote_nothing(name) : quote_name_bytes(name);
}

const char *columns_listed_path(const char *directory, struct slice name)
{
    struct buf path = {0};
    buf_append(&path, directory, strlen(directory));
    buf_append(&path, "/", (path.size > 0) == (name.size > 0));
    buf_append(&path, name.data, name.size);
    const char *listed = columns_listed_name(buf_slice(&path));
    buf_free(&path);
    return listed;
}

/* ---- sizes ---- */

static int has_units = -1; /* not known yet */

bool columns_have_units(void)
{
    if (has_units < 0)
        has_units = isatty(STDOUT_FILENO);
    return has_units;
}

void columns_force_units(void)
{
    has_units = 1;
}

const char *columns_size(uint64_t bytes, char ret[COLUMNS_SIZE_TEXT_SIZE])
{
    if (columns_have_units())
        return size_format(bytes, ret);
    snprintf(ret, COLUMNS_SIZE_TEXT_SIZE, "%llu", (unsigned long long)bytes);
    return ret;
}

/* ---- widths ---- */

/* Returns a character's width in terminal columns, which is always 1 without the locale C.UTF-8. */
static size_t character_width(uint32_t character)
{
    static locale_t utf8;
    if (character >= 0x80 && utf8 == NULL)
        utf8 = newlocale(LC_CTYPE_MASK, "C.UTF-8", NULL);
    if (character < 0x80 || utf8 == NULL)
        return 1;
    locale_t previous = uselocale(utf8);
    int width = wcwidth((wchar_t)character);
    uselocale(previous);
    return width < 0 ? 1 : (size_t)width;
}

size_t columns_width(const char *text)
{
    struct slice bytes = slice_str(text);
    size_t width = 0;
    for (size_t at = 0; at < bytes.size;) {
        uint32_t character = 0;
        at += decode_at(bytes, at, &character);
        width += character_width(character);
    }
    return width;
}

const char *columns_tail(const char *text, size_t width)
{
    struct slice bytes = slice_str(text);
    size_t at = 0;
    for (size_t left = columns_width(text); left > width;) {
        uint32_t character = 0;
        at += decode_at(bytes, at, &character);
        left -= character_width(character);
    }
    return text + at;
}

void columns_print(const char *text, size_t width)
{
    printf("%s%*s", text, (int)(width - min_size(columns_width(text), width)), "");
}
