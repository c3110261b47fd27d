/* Bucket policies: one that is refused allows nothing, and none allows anything in two buckets. */
#include "examples.h"

#include "s3/bucket/policy.h"

void fuzz_one(struct slice bytes)
{
    const char *why = NULL;
    bool valid = s3_policy_check(bytes, "b", &why) == S3_OK;
    assert(valid == (why == NULL));
    for (enum s3_policy_action action = S3_POLICY_GET_OBJECT; action <= S3_POLICY_GET_LOCATION;
         action++)
        if (s3_policy_allows(bytes, "b", action, "public/x"))
            assert(valid && !s3_policy_allows(bytes, "bb", action, "public/x"));
}

void fuzz_example(struct prng *prng, struct buf *out)
{
    static const char *const principals[] = {"\"*\"", "{\"AWS\":\"*\"}", "{\"AWS\":[\"*\"]}"};
    static const char *const grants[] = {
        "\"s3:GetObject\",\"Resource\":\"arn:aws:s3:::b/public/*\"",
        "[\"s3:GetObject\",\"s3:ListBucket\"],\"Resource\":[\"arn:aws:s3:::b\",\"arn:aws:s3:::b/"
        "x\"]",
        "\"s3:GetBucketLocation\",\"Resource\":[\"arn:aws:s3:::b\"]",
        ("\"s3:ListBucket\",\"Resource\":\"arn:aws:s3:::b\","
         "\"Condition\":{\"StringLike\":{\"s3:prefix\":[\"public/*\"]}}")};
    add(out, "{\"Version\":\"2012-10-17\",\"Statement\":[");
    for (uint64_t left = 1 + prng_below(prng, 3); left > 0; left--) {
        add(out, "{\"Effect\":\"Allow\",\"Principal\":");
        ADD_ONE_OF(prng, out, principals);
        add(out, ",\"Action\":");
        ADD_ONE_OF(prng, out, grants);
        add(out, left > 1 ? "}," : "}]}");
    }
}
