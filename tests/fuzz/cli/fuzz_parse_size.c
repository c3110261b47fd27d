/* Sizes on the command line: an accepted size agrees with floating-point arithmetic. */
#include "fuzz.h"

#include "client/size_parser.h"

#include <ctype.h>
#include <stdlib.h>

void fuzz_one(struct slice bytes)
{
    static const char prefixes[] = "KMGTPE";
    char *text = base_string(bytes), *unit;
    uint64_t size = 0, count = 0;
    bool is_size = size_parse(text, &size) == NULL;
    if (size_parse_count(text, &count) == NULL)
        assert(is_size && count == size);
    if (is_size) {
        long double value = strtold(text, &unit);
        unit += strspn(unit, " \t\r\n");
        const char *prefix = *unit ? strchr(prefixes, toupper((unsigned char)*unit)) : NULL;
        for (const char *at = prefixes; prefix != NULL && at <= prefix; at++)
            value *= toupper((unsigned char)unit[1]) == 'B' ? 1000 : 1024;
        long double slack = 1 + value / 1e15L;
        assert(size <= value + slack && value <= size + slack);
    }
    free(text);
}

void fuzz_example(struct prng *prng, struct buf *out)
{
    static const char *const pieces[] = {"1", "50", "18446744", "073709551615", ".", "5", " ",
                                         "K", "G",  "E",        "iB",           "B"};
    for (size_t i = 0; i < ARRAY_COUNT(pieces); i++)
        if (prng_chance(prng, 1, 3))
            buf_append(out, pieces[i], strlen(pieces[i]));
}
