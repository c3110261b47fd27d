/* Policies of upload forms: none admits a field that it does not mention, or lasts for ever. */
#include "examples.h"

#include "s3/bucket/form_policy.h"

void fuzz_one(struct slice bytes)
{
    static const struct s3_field fields[] = {
        {"bucket", "b"}, {"key", "up/a"}, {"policy", ""}, {"\xff is not in JSON", ""}};
    const size_t count = ARRAY_COUNT(fields);
    struct buf text = {0};
    s3_base64_encode(bytes, &text);
    struct s3_form_verdict verdict = s3_form_policy_check(buf_slice(&text), fields, count - 1, 0);
    assert((verdict.error == S3_OK) == (verdict.why[0] == '\0') && verdict.size_max <= S3_BODY_MAX);
    assert(s3_form_policy_check(buf_slice(&text), fields, count, 0).error != S3_OK);
    assert(s3_form_policy_check(buf_slice(&text), fields, count - 1, INT64_MAX).error != S3_OK);
    assert(s3_form_policy_check(bytes, fields, count, 0).error != S3_OK);
    buf_free(&text);
}

void fuzz_example(struct prng *prng, struct buf *out)
{
    static const char *const conditions[] = {
        ",[\"starts-with\",\"$key\",\"up/\"]", ",[\"eq\",\"$Key\",\"up/a\"]",
        ",[\"content-length-range\",1,\"1024\"]", ",[\"starts-with\",\"$Content-Type\",\"\"]"};
    add(out, "{\"expiration\":\"2030-01-02T03:04:05.000Z\",\"conditions\":[{\"bucket\":\"b\"}");
    for (uint64_t left = 1 + prng_below(prng, 4); left > 0; left--)
        ADD_ONE_OF(prng, out, conditions);
    add(out, "]}");
}
