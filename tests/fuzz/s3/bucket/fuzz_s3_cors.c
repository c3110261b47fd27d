/* CORS rules: those that are accepted mean the same after they have been stored. */
#include "examples.h"

#include "s3/bucket/cors_rules.h"

#include <stdlib.h>

void fuzz_one(struct slice bytes)
{
    struct s3_element *given = s3_xml_parse(bytes);
    const char *why;
    if (s3_cors_check(given, &why) == S3_OK) {
        struct s3_xml xml;
        s3_cors_write(given, &xml);
        struct s3_element *stored = s3_xml_parse(s3_xml_finish(&xml));
        assert(s3_cors_check(stored, &why) == S3_OK);
        struct s3_cors_match before = s3_cors_find(given, "https://a.example", "GET", "x-a, x-b");
        struct s3_cors_match after = s3_cors_find(stored, "https://a.example", "GET", "x-a, x-b");
        assert(!before.rule == !after.rule && before.any_origin == after.any_origin);
        s3_xml_free(&xml);
        free(stored);
    }
    free(given);
}

void fuzz_example(struct prng *prng, struct buf *out)
{
    static const char *const origins[] = {"*", "https://*.example", "https://a.example", "h*"};
    static const char *const parts[] = {
        "<AllowedMethod>PUT</AllowedMethod>", "<AllowedHeader>x-*</AllowedHeader>",
        "<ExposeHeader>ETag</ExposeHeader>", "<MaxAgeSeconds>60</MaxAgeSeconds>", "<ID>&lt;</ID>"};
    add(out, "<CORSConfiguration>");
    for (uint64_t rules = 1 + prng_below(prng, 3); rules > 0; rules--) {
        add(out, "<CORSRule><AllowedMethod>GET</AllowedMethod><AllowedOrigin>");
        ADD_ONE_OF(prng, out, origins);
        add(out, "</AllowedOrigin>");
        for (uint64_t left = prng_below(prng, 4); left > 0; left--)
            ADD_ONE_OF(prng, out, parts);
        add(out, "</CORSRule>");
    }
    add(out, "</CORSConfiguration>");
}
