/* Finds the signature of a request, and checks its syntax and its time. */
#include "s3/auth/signature.h"

#include "http/headers.h"

#include <time.h>

enum { SKEW_MAX_S = 15 * 60, PRESIGNED_MAX_S = 7 * 24 * 3600, DAY_SIZE = 8, TIME_SIZE = 16 };

/* Parses a SigV4 credential, ID/DAY/REGION/s3/aws4_request, into the claim's key ID and scope.
 * Refuses the request with `malformed` if the syntax is wrong or DAY is not the request's date. */
static bool read_credential(struct s3_head *head, const char *credential, enum s3_error malformed,
                            struct s3_claim *claim)
{
    const char *day = strchr(credential, '/');
    const char *region = day ? strchr(day + 1, '/') : NULL;
    const char *service = region ? strchr(region + 1, '/') : NULL;
    if (service == NULL || strcmp(service, "/s3/aws4_request") != 0 || region - day != DAY_SIZE + 1)
        return s3_refuse_with(head, malformed,
                              "The credential must be KEY/YYYYMMDD/REGION/s3/aws4_request.");
    claim->key_id = arena_string(&head->arena, slice_of(credential, (size_t)(day - credential)));
    claim->scope = day + 1;
    if (claim->time && strncmp(claim->scope, claim->time, DAY_SIZE) != 0)
        return s3_refuse_with(head, malformed,
                              "The date of the credential is not that of the request.");
    return true;
}

static bool is_v4_time(const char *text, int64_t *ret_seconds)
{
    return text && strlen(text) == TIME_SIZE && s3_time_parse(slice_str(text), ret_seconds);
}

static bool read_header_time(struct s3_head *head, int64_t now_s, struct s3_claim *claim)
{
    const char *text = s3_head_header(head, "x-amz-date");
    int64_t seconds;
    text = text ? text : s3_head_header(head, "date");
    if (text == NULL || (!is_v4_time(text, &seconds) && !date_read(slice_str(text), &seconds)))
        return s3_refuse_with(head, S3_ACCESS_DENIED,
                              "A signed request needs a valid x-amz-date or Date header.");
    if (seconds < now_s - SKEW_MAX_S || seconds > now_s + SKEW_MAX_S)
        return s3_refuse(head, S3_TIME_SKEWED);
    char *formatted = arena_alloc(&head->arena, TIME_SIZE + 1);
    time_t moment = (time_t)seconds;
    struct tm parts;
    strftime(formatted, TIME_SIZE + 1, "%Y%m%dT%H%M%SZ", gmtime_r(&moment, &parts));
    claim->time = formatted;
    return true;
}

/* Parses the Authorization header, "AWS4-HMAC-SHA256 Credential=..., SignedHeaders=...,
 * Signature=...", into `claim`, and checks the request's time. Returns false after s3_refuse(). */
static bool read_header(struct s3_head *head, const char *header, int64_t now_s,
                        struct s3_claim *claim)
{
    const char *credential = NULL;
    struct slice part;
    if (starts_with(header, "AWS ") || starts_with(header, "AWS4-ECDSA-"))
        return s3_refuse_with(head, S3_NOT_IMPLEMENTED,
                              "This kind of signature is not supported; configure the client for "
                              "Signature Version 4 (" S3_V4_ALGORITHM ").");
    if (!starts_with(header, S3_V4_ALGORITHM " "))
        return s3_refuse_with(head, S3_AUTHORIZATION_MALFORMED,
                              "The Authorization header must start with " S3_V4_ALGORITHM ".");
    for (header += strlen(S3_V4_ALGORITHM); s3_list_next(&header, ',', &part);) {
        const char *text = arena_string(&head->arena, part);
        const char **field = starts_with(text, "Credential=")      ? &credential
                             : starts_with(text, "SignedHeaders=") ? &claim->signed_headers
                             : starts_with(text, "Signature=")     ? &claim->signature
                                                                   : NULL;
        if (field == NULL || *field != NULL)
            return s3_refuse(head, S3_AUTHORIZATION_MALFORMED);
        *field = text + strcspn(text, "=") + 1;
    }
    if (credential == NULL || claim->signed_headers == NULL || claim->signature == NULL)
        return s3_refuse(head, S3_AUTHORIZATION_MALFORMED);
    claim->scheme = S3_V4_HEADER;
    return read_header_time(head, now_s, claim) &&
           read_credential(head, credential, S3_AUTHORIZATION_MALFORMED, claim);
}

static bool read_v4_query(struct s3_head *head, int64_t now_s, struct s3_claim *claim)
{
    const char *algorithm = s3_head_query(head, "X-Amz-Algorithm");
    const char *credential = s3_head_query(head, "X-Amz-Credential");
    const char *expires = s3_head_query(head, "X-Amz-Expires");
    int64_t signed_s;
    uint64_t lasts_s;
    *claim = (struct s3_claim){.scheme = S3_V4_QUERY,
                               .signature = s3_head_query(head, "X-Amz-Signature"),
                               .time = s3_head_query(head, "X-Amz-Date"),
                               .signed_headers = s3_head_query(head, "X-Amz-SignedHeaders")};
    if (algorithm == NULL || strcmp(algorithm, S3_V4_ALGORITHM) != 0 || credential == NULL ||
        expires == NULL || claim->signature == NULL || claim->signed_headers == NULL ||
        !is_v4_time(claim->time, &signed_s))
        return s3_refuse(head, S3_AUTHORIZATION_QUERY);
    if (!number_read(slice_str(expires), &lasts_s) || lasts_s > PRESIGNED_MAX_S)
        return s3_refuse_with(head, S3_ACCESS_DENIED,
                              "X-Amz-Expires must be from 1 to %d seconds (a week).",
                              PRESIGNED_MAX_S);
    if (signed_s > now_s + SKEW_MAX_S)
        return s3_refuse(head, S3_TIME_SKEWED);
    if (lasts_s == 0 || now_s > signed_s + (int64_t)lasts_s)
        return s3_refuse(head, S3_EXPIRED);
    return read_credential(head, credential, S3_AUTHORIZATION_QUERY, claim);
}

static bool read_v2_query(struct s3_head *head, int64_t now_s, struct s3_claim *claim)
{
    uint64_t expires_s;
    *claim = (struct s3_claim){.scheme = S3_V2_QUERY,
                               .key_id = s3_head_query(head, "AWSAccessKeyId"),
                               .signature = s3_head_query(head, "Signature"),
                               .time = s3_head_query(head, "Expires")};
    if (claim->key_id == NULL || claim->signature == NULL || claim->time == NULL ||
        !number_read(slice_str(claim->time), &expires_s))
        return s3_refuse(head, S3_AUTHORIZATION_QUERY);
    return now_s < 0 || (uint64_t)now_s <= expires_s || s3_refuse(head, S3_EXPIRED);
}

bool s3_claim_read(struct s3_head *head, int64_t now_s, struct s3_claim *ret)
{
    const char *header = s3_head_header(head, "authorization");
    bool v4 = s3_head_query(head, "X-Amz-Algorithm") || s3_head_query(head, "X-Amz-Credential") ||
              s3_head_query(head, "X-Amz-Signature");
    bool v2 = s3_head_query(head, "AWSAccessKeyId") || s3_head_query(head, "Signature");
    *ret = (struct s3_claim){.scheme = S3_UNSIGNED};
    /* A browser sends its preflight to a URL that was presigned for another method. */
    if (strcmp(head->method, "OPTIONS") == 0)
        return true;
    if ((header != NULL) + v4 + v2 > 1)
        return s3_refuse_with(head, S3_INVALID_ARGUMENT,
                              "A request can have only one signature, in its header or its URL.");
    if (header)
        return read_header(head, header, now_s, ret);
    if (v4)
        return read_v4_query(head, now_s, ret);
    return !v2 || read_v2_query(head, now_s, ret);
}

bool s3_claim_read_form(struct s3_head *head, const struct s3_field *fields, size_t count,
                        struct s3_claim *ret)
{
    const char *algorithm = s3_field_find(fields, count, "x-amz-algorithm");
    const char *credential = s3_field_find(fields, count, "x-amz-credential");
    const char *v4 = s3_field_find(fields, count, "x-amz-signature");
    const char *v2 = s3_field_find(fields, count, "signature");
    *ret = (struct s3_claim){.key_id = s3_field_find(fields, count, "awsaccesskeyid"),
                             .policy = s3_field_find(fields, count, "policy")};
    if (credential == NULL && v4 == NULL && v2 == NULL && ret->key_id == NULL)
        return true;
    ret->scheme = credential ? S3_V4_FORM : S3_V2_FORM;
    ret->signature = credential ? v4 : v2;
    bool named = credential ? algorithm && strcmp(algorithm, S3_V4_ALGORITHM) == 0 : !!ret->key_id;
    if (!named || ret->signature == NULL || ret->policy == NULL)
        return s3_refuse_with(head, S3_INVALID_ARGUMENT,
                              "A signed form needs policy, and either x-amz-algorithm, "
                              "x-amz-credential and x-amz-signature, or AWSAccessKeyId and "
                              "signature.");
    return credential == NULL || read_credential(head, credential, S3_INVALID_ARGUMENT, ret);
}
