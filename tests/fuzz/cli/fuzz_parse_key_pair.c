/* Imported S3 keys: an accepted pair is complete, and reads the same from its literal form. */
#include "fuzz.h"

#include "cli/parse/s3_credentials.h"

#include <stdio.h>

static bool is_literal(const char *value)
{
    for (; *value != '\0'; value++)
        if (*value < ' ' || *value > '~' || *value == '\'')
            return false;
    return true;
}

void fuzz_one(struct slice bytes)
{
    struct key_pair pair, again;
    char text[2 * sizeof pair];
    if (key_pair_parse(bytes, &pair) != NULL)
        return;
    assert(pair.id[0] != '\0' && pair.secret[0] != '\0');
    if (!is_literal(pair.id) || !is_literal(pair.secret))
        return;
    snprintf(text, sizeof text, "access_key='%s'\nsecret_key='%s'\n", pair.id, pair.secret);
    assert(key_pair_parse(slice_str(text), &again) == NULL);
    assert(strcmp(pair.id, again.id) == 0 && strcmp(pair.secret, again.secret) == 0);
}

void fuzz_example(struct prng *prng, struct buf *out)
{
    static const char *const forms[] = {
        "ID 'a/secret'\n", "ID:a/secret", "[default]\naccess_key = ID\nsecret_key = \"a/secret\"\n",
        "Access key ID,Secret access key\r\nID,\"a/\"\"secret\"\r\n",
        "{\"AccessKey\": {\"AccessKeyId\": \"ID\", \"SecretAccessKey\": \"a/secret\"}}"};
    for (size_t i = 0; i < ARRAY_COUNT(forms); i++)
        if (prng_chance(prng, 1, 4))
            buf_append(out, forms[i], strlen(forms[i]));
}
