/* The URL and headers of a request: decoding, routing, signatures and rights. */
#include "pieces.h"

#include "s3/replay.h"

static bool is_inside(const char *bucket, const char *key)
{
    return strcmp(bucket, "b") == 0 && key && (strcmp(key, "in") == 0 || starts_with(key, "in/")) &&
           strstr(key, "/../") == NULL;
}

/* A key for b/in reaches no object outside, and a read-only key changes nothing. */
static void check_rights(struct s3_request *request)
{
    enum s3_needs needs = s3_route_of(request->operation)->needs;
    request->identity = (struct s3_identity){"key", {.below = {"b/in"}}};
    if (needs != S3_NEEDS_NOTHING && s3_rights_suffice(request)) {
        assert(request->key == NULL || is_inside(request->bucket, request->key));
        assert(!request->source_key || is_inside(request->source_bucket, request->source_key) ||
               !s3_allows(request, S3_READ, request->source_bucket, request->source_key));
        assert(needs != S3_NEEDS_PREFIX || is_inside(request->bucket, s3_query(request, "prefix")));
    }
    request->identity = (struct s3_identity){"key", {.read_only = true}};
    if (needs != S3_NEEDS_NOTHING && s3_rights_suffice(request))
        assert(request->method == S3_GET || request->method == S3_HEAD);
}

void fuzz_one(struct slice bytes)
{
    struct replay replay;
    struct s3_claim claim;
    struct s3_signer signer;
    if (replay_head(&replay, bytes)) {
        bool accepted = replay_signature(&replay, REPLAY_NOW_S);
        assert(!accepted || replay.claim.scheme == S3_UNSIGNED);
        if (s3_claim_read_form(&replay.head, replay.request.headers, replay.request.header_count,
                               &claim))
            accepted = s3_signature_verify(&replay.head, &replay.request, &claim, "x", &signer);
        assert(!accepted || replay.claim.scheme == S3_UNSIGNED);
        if (s3_route_check(&replay.head, &replay.request))
            check_rights(&replay.request);
    }
    replay_free(&replay);
}

#define CREDENTIAL "K/20261226/r/s3/aws4_request"

void fuzz_example(struct prng *prng, struct buf *out)
{
    static const char *const methods[] = {"GET ", "HEAD ", "PUT ", "POST ", "DELETE ", "OPTIONS "};
    static const char *const paths[] = {"/", "/b", "/b/in/a%20b", "/b//in/../x", "http://h/b/in2"};
    static const char *const queries[] = {
        "",
        "?prefix=in/",
        "?list-type=2&prefix=in/../",
        "?uploadId=1&partNumber=2",
        "?tagging",
        "?AWSAccessKeyId=K&Expires=1798298409&Signature=AAAA&x-amz-meta-a=b&acl",
        ("?X-Amz-Algorithm=" S3_V4_ALGORITHM "&X-Amz-Credential=" CREDENTIAL
         "&X-Amz-Date=20261226T142012Z&X-Amz-Expires=60&X-Amz-SignedHeaders=host"
         "&X-Amz-Signature=" S3_EMPTY_SHA256)};
    static const char *const headers[] = {
        "Host: b.s3.example.org:9000\r\n",
        "Host: h\r\n",
        "x-amz-copy-source: /b/in/%2e%2e/x\r\n",
        "x-amz-copy-source: b/in/x?versionId=null\r\n",
        "Content-Encoding: gzip, aws-chunked\r\n",
        "x-amz-acl: private\r\n",
        "policy: e30=\r\nsignature: AAAA\r\nAWSAccessKeyId: K\r\n",
        ("policy: e30=\r\nx-amz-signature: 00\r\nx-amz-algorithm: " S3_V4_ALGORITHM
         "\r\nx-amz-credential: " CREDENTIAL "\r\n"),
        ("x-amz-date: 20261226T142012Z\r\nAuthorization: " S3_V4_ALGORITHM " Credential=" CREDENTIAL
         ", SignedHeaders=x-amz-date, Signature=" S3_EMPTY_SHA256 "\r\n")};
    ADD_ONE(prng, out, methods);
    ADD_ONE(prng, out, paths);
    ADD_ONE(prng, out, queries);
    add_text(out, " HTTP/1.1\r\n");
    for (uint64_t count = prng_below(prng, 4); count > 0; count--)
        ADD_ONE(prng, out, headers);
}
