/* signature: the signatures of S3 requests. SigV4 is accepted in the Authorization header, in
 * presigned URLs and in POST forms; SigV2 only in the last two. Every region is accepted.
 *
 * Reading a claim needs no secret. Functions that take a head return false after s3_refuse(). */
#ifndef TOYSTORE_FS_S3_AUTH_SIGNATURE_H
#define TOYSTORE_FS_S3_AUTH_SIGNATURE_H

#include "s3/request_headers.h"

enum s3_scheme { S3_UNSIGNED, S3_V4_HEADER, S3_V4_QUERY, S3_V2_QUERY, S3_V4_FORM, S3_V2_FORM };

/* The access key and signature that a request presents, not yet verified. Strings are borrowed from
 * the head or the form. */
struct s3_claim {
    enum s3_scheme scheme;
    const char *key_id;
    const char *signature;
    const char *time;  /* the request time for SigV4 (20260102T030405Z), or Expires for SigV2 */
    const char *scope; /* SigV4's credential scope: 20260102/REGION/s3/aws4_request */
    const char *signed_headers; /* names of the headers that SigV4 signs, separated by ";" */
    const char *policy;         /* the policy of a POST form, which is the signed text */
};

/* Verifies the chain of signatures in a streamed body. `scope` is NULL without SigV4. */
struct s3_signer {
    uint8_t key[S3_SHA256_SIZE];
    uint8_t previous[S3_SHA256_SIZE];
    const char *time, *scope;
};

/* ---- signature_parser.c ---- */

/* Parses the request's signature, from its Authorization header or presigned URL, into *ret without
 * verifying it. Refuses a request whose signature is malformed or has expired, or whose time is too
 * far from `now_s`. */
bool s3_claim_read(struct s3_head *head, int64_t now_s, struct s3_claim *ret);
bool s3_claim_read_form(struct s3_head *head, const struct s3_field *fields, size_t count,
                        struct s3_claim *ret);

/* ---- signature.c ---- */

/* Verifies the request's signature, as parsed into `claim`, with the secret key, and sets
 * *ret_signer up for the signed chunks of the body. Returns false after s3_refuse(). `request`
 * comes from s3_route_find(). */
bool s3_signature_verify(struct s3_head *head, const struct s3_request *request,
                         const struct s3_claim *claim, const char *secret,
                         struct s3_signer *ret_signer);
/* Returns true if the signature of the next chunk of an aws-chunked body is valid. `hash` is the
 * SHA-256 of the signed bytes; `signature` is hexadecimal. */
bool s3_signer_verify_chunk(struct s3_signer *signer, const struct s3_checksum *hash,
                            struct slice signature);
/* Like s3_signer_verify_chunk(), for the signature of the body's trailer. */
bool s3_signer_verify_trailer(struct s3_signer *signer, const struct s3_checksum *hash,
                              struct slice signature);

#define S3_V4_ALGORITHM "AWS4-HMAC-SHA256"
#define S3_EMPTY_SHA256 "e3b0c44298fc1c149afbf4c8996fb92427ae41e4649b934ca495991b7852b855"

#endif
