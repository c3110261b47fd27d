/* The size parser. It uses integers only, so every 64-bit size is read exactly. */
#include "client/size_parser.h"

#include "base/base.h"

#include <ctype.h>
#include <stdio.h>
#include <stdckdint.h>
#include <stddef.h>
#include <string.h>

static const char digits[] = "0123456789", blanks[] = " \t\r\n";

struct unit {
    uint64_t factor;
    bool of_bytes; /* true if the unit's name ends in B */
};

/* Reads an optional unit, and returns the text after it. */
static const char *read_unit(const char *text, struct unit *ret)
{
    static const char prefixes[] = "KMGTPE";
    const char *prefix = *text ? strchr(prefixes, toupper((unsigned char)*text)) : NULL;
    bool binary = prefix != NULL && tolower((unsigned char)text[1]) == 'i';
    text += (prefix != NULL) + binary;
    *ret = (struct unit){.factor = 1, .of_bytes = toupper((unsigned char)*text) == 'B'};
    for (ptrdiff_t power = prefix ? prefix - prefixes + 1 : 0; power > 0; power--)
        ret->factor *= ret->of_bytes && !binary ? 1000 : 1024;
    return text + ret->of_bytes;
}

/* Returns the decimal fraction 0.DIGITS, whose `size` digits are at `fraction`, times `factor`,
 * rounded down. No factor exceeds 2^60, so ten times it fits. */
static uint64_t scale_fraction(const char *fraction, size_t size, uint64_t factor)
{
    uint64_t value = 0;
    while (size-- > 0)
        value = (value + (uint64_t)(fraction[size] - '0') * factor) / 10;
    return value;
}

static const char *parse(const char *text, bool of_bytes, uint64_t *ret)
{
    const char *whole = text + strspn(text, blanks);
    size_t whole_size = strspn(whole, digits);
    bool has_point = whole[whole_size] == '.';
    const char *fraction = whole + whole_size + has_point;
    size_t fraction_size = strspn(fraction, digits);
    const char *rest = fraction + fraction_size;
    if (*rest == ',')
        return "use a point for decimals and no thousands separator, as in 1.5T or 1500G";

    struct unit unit;
    rest = read_unit(rest + strspn(rest, blanks), &unit);
    if ((has_point ? fraction_size : whole_size) == 0 || rest[strspn(rest, blanks)] != '\0' ||
        (unit.of_bytes && !of_bytes))
        return of_bytes ? "use a number with an optional unit, such as 500M, 50GiB, 50GB or 1.5T"
                        : "use a number with an optional K, M or G, such as 5000 or 1.5M";
    if (has_point && unit.factor == 1)
        return "a fraction needs a unit, as in 1.5M";

    uint64_t value = 0;
    bool overflows = false;
    for (size_t i = 0; i < whole_size && !overflows; i++)
        overflows =
            ckd_mul(&value, value, 10u) || ckd_add(&value, value, (unsigned)(whole[i] - '0'));
    if (overflows || ckd_mul(&value, value, unit.factor) ||
        ckd_add(&value, value, scale_fraction(fraction, fraction_size, unit.factor)))
        return "it must be less than 16E";
    *ret = value;
    return NULL;
}

const char *size_parse(const char *text, uint64_t *ret)
{
    return parse(text, true, ret);
}

const char *size_parse_count(const char *text, uint64_t *ret)
{
    return parse(text, false, ret);
}

const char *size_format(uint64_t bytes, char ret[SIZE_TEXT_SIZE])
{
    static const char *const units[] = {"B", "KiB", "MiB", "GiB", "TiB", "PiB", "EiB"};
    double size = (double)bytes;
    size_t unit = 0;
    for (; size >= 1024 && unit + 1 < ARRAY_COUNT(units); unit++)
        size /= 1024;
    snprintf(ret, SIZE_TEXT_SIZE, unit == 0 ? "%.0f %s" : "%.1f %s", size, units[unit]);
    return ret;
}
