/* utf8: see utf8.h. */
#include "base/utf8.h"

bool utf8_is_continuation(uint8_t byte)
{
    return (byte & 0xc0) == 0x80;
}

size_t utf8_decode(struct slice bytes, uint32_t *ret_character)
{
    static const uint32_t least[] = {0, 0, 0x80, 0x800, 0x10000};
    uint8_t first = bytes.data[0];
    size_t size = 1U + (first >= 0x80) + (first >= 0xe0) + (first >= 0xf0);
    if ((first >= 0x80 && first < 0xc2) || first > 0xf4 || size > bytes.size)
        return 0;
    uint32_t character = size == 1 ? first : first & (0x7fU >> size);
    for (size_t i = 1; i < size; i++) {
        if (!utf8_is_continuation(bytes.data[i]))
            return 0;
        character = character << 6 | (bytes.data[i] & 0x3f);
    }
    bool is_surrogate = character >= 0xd800 && character < 0xe000;
    if (character < least[size] || is_surrogate || character > 0x10ffff)
        return 0;
    *ret_character = character;
    return size;
}

bool utf8_is_valid(struct slice bytes)
{
    uint32_t character = 0;
    for (size_t at = 0, size = 0; at < bytes.size; at += size) {
        size = bytes.data[at] < 0x80
                   ? 1
                   : utf8_decode(slice_of(bytes.data + at, bytes.size - at), &character);
        if (size == 0)
            return false;
    }
    return true;
}

size_t utf8_round_down(struct slice text, size_t offset)
{
    while (offset > 0 && offset < text.size && utf8_is_continuation(text.data[offset]))
        offset--;
    return offset;
}

size_t utf8_round_up(struct slice text, size_t offset)
{
    while (offset < text.size && utf8_is_continuation(text.data[offset]))
        offset++;
    return offset;
}
