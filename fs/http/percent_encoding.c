/* Percent-encoding and decoding of URLs and form fields; see percent_encoding.h. */
#include "http/percent_encoding.h"

bool escape_decode(struct slice text, char plus, struct buf *out)
{
    for (size_t i = 0; i < text.size; i++) {
        uint8_t c = text.data[i];
        if (c == '%') {
            int high = text.size - i > 2 ? hex_value_any_case(text.data[i + 1]) : -1;
            int low = high >= 0 ? hex_value_any_case(text.data[i + 2]) : -1;
            if (low < 0)
                return false;
            c = (uint8_t)(high * 16 + low);
            i += 2;
        } else if (c == '+') {
            c = (uint8_t)plus;
        }
        buf_append(out, &c, 1);
    }
    return true;
}

size_t escape_decode_text(char *text)
{
    struct buf out = {0};
    bool good = escape_decode(slice_str(text), '+', &out);
    struct slice decoded = buf_slice(&out);
    size_t size =
        good && decoded.size > 0 && !memchr(decoded.data, 0, decoded.size) ? decoded.size : 0;
    if (size > 0)
        memcpy(text, decoded.data, size);
    text[size] = '\0';
    buf_free(&out);
    return size;
}

void escape_encode(struct slice name, struct buf *out)
{
    static const char digits[] = "0123456789ABCDEF";
    for (size_t i = 0; i < name.size; i++) {
        uint8_t c = name.data[i];
        bool plain = (c >= 'a' && c <= 'z') || (c >= 'A' && c <= 'Z') || (c >= '0' && c <= '9') ||
                     c == '-' || c == '_' || c == '.' || c == '~';
        char escaped[3] = {'%', digits[c >> 4], digits[c & 15]};
        buf_append(out, plain ? (const void *)&c : escaped, plain ? 1 : sizeof escaped);
    }
}
