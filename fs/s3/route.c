/* Finds the operation, bucket and key of an S3 request, and validates them; see route.h. */
#include "s3/route.h"

#include "http/headers.h"

#include <strings.h>

static const struct s3_route routes[] = {
#define S3_OPERATION(id, name, handler, ...) {name, __VA_ARGS__},
#include "s3/operations.def"
#undef S3_OPERATION
    {.name = NULL}};

const struct s3_route *s3_route_of(enum s3_operation operation)
{
    assert(operation != S3_OPERATION_UNKNOWN);
    return &routes[operation];
}

enum s3_operation s3_route_named(const char *name)
{
    enum s3_operation operation = 0;
    while (routes[operation].name && strcmp(routes[operation].name, name) != 0)
        operation++;
    return operation;
}

const char *s3_header(const struct s3_request *request, const char *lowercase_name)
{
    return s3_field_find(request->headers, request->header_count, lowercase_name);
}

const char *s3_query(const struct s3_request *request, const char *name)
{
    return s3_field_find(request->query, request->query_count, name);
}

/* ---- finding ---- */

static enum s3_method method_of(const char *word)
{
    static const char *const words[] = {"GET", "HEAD", "PUT", "POST", "DELETE", "OPTIONS"};
    enum s3_method method = S3_GET;
    while (method < S3_METHOD_OTHER && strcmp(word, words[method]) != 0)
        method++;
    return method;
}

/* Returns the lowercase bucket name from a Host header of the form BUCKET.DOMAIN, or NULL. */
static const char *bucket_of_host(struct s3_head *head, const char *domain)
{
    const char *header = s3_head_header(head, "host");
    char host[HOST_SIZE];
    if (domain == NULL || header == NULL || !host_read(slice_str(header), host) ||
        strlen(host) < strlen(domain) + 2)
        return NULL;
    size_t dot = strlen(host) - strlen(domain) - 1;
    if (host[dot] != '.' || strcasecmp(host + dot + 1, domain) != 0)
        return NULL;
    host[dot] = '\0';
    return s3_head_lowercase(head, host);
}

static void find_names(struct s3_head *head, const char *domain, struct s3_request *request)
{
    const char *rest = head->path + 1;
    request->bucket = bucket_of_host(head, domain);
    request->virtual_host = request->bucket != NULL;
    if (!request->virtual_host && *rest) {
        size_t size = strcspn(rest, "/");
        request->bucket = arena_string(&head->arena, slice_of(rest, size));
        rest += size + (rest[size] == '/');
    }
    request->key = *rest ? rest : NULL;
}

/* Returns `codings` without aws-chunked, or NULL if nothing else is left. */
static const char *without_aws_chunked(struct s3_head *head, const char *codings)
{
    struct buf kept = {0};
    struct slice coding;
    if (strcasestr(codings, "aws-chunked") == NULL)
        return codings;
    while (s3_list_next(&codings, ',', &coding)) {
        if (coding.size == strlen("aws-chunked") &&
            strncasecmp((const char *)coding.data, "aws-chunked", coding.size) == 0)
            continue;
        buf_append(&kept, ", ", kept.size > 0 ? 2 : 0);
        buf_append(&kept, coding.data, coding.size);
    }
    const char *text = kept.size > 0 ? arena_string(&head->arena, buf_slice(&kept)) : NULL;
    buf_free(&kept);
    return text;
}

bool s3_stands_for_header(const char *name)
{
    return strncasecmp(name, "x-amz-", strlen("x-amz-")) == 0 ||
           strcasecmp(name, "content-type") == 0 || strcasecmp(name, "content-md5") == 0 ||
           strcasecmp(name, "content-range") == 0;
}

static void find_fields(struct s3_head *head, struct s3_request *request)
{
    struct s3_fields query = {0}, headers = {0};
    for (size_t i = 0; i < head->headers.count; i++) {
        struct s3_field header = head->headers.items[i];
        if (strcmp(header.name, "content-encoding") == 0)
            header.value = without_aws_chunked(head, header.value);
        if (header.value)
            s3_fields_add(&headers, &head->arena, header.name, header.value);
    }
    for (size_t i = 0; i < head->query.count; i++) {
        struct s3_field parameter = head->query.items[i];
        if (!s3_stands_for_header(parameter.name)) {
            s3_fields_add(&query, &head->arena, parameter.name, parameter.value);
            continue;
        }
        const char *name = s3_head_lowercase(head, parameter.name);
        if (s3_field_find(headers.items, headers.count, name) == NULL)
            s3_fields_add(&headers, &head->arena, name, parameter.value);
    }
    request->query = query.items;
    request->query_count = query.count;
    request->headers = headers.items;
    request->header_count = headers.count;
}

/* A signed request for such a path means an object in a bucket that is named minio. */
static bool is_health_check(const struct s3_head *head, const struct s3_request *request)
{
    static const char *const checks[] = {"live", "ready", "cluster", "cluster/read"};
    if (!starts_with(head->path, S3_HEALTH_PATH) || request->virtual_host ||
        (request->method != S3_GET && request->method != S3_HEAD) ||
        s3_head_header(head, "authorization") || s3_head_query(head, "X-Amz-Signature") ||
        s3_head_query(head, "Signature"))
        return false;
    for (size_t i = 0; i < ARRAY_COUNT(checks); i++)
        if (strcmp(head->path + strlen(S3_HEALTH_PATH), checks[i]) == 0)
            return true;
    return false;
}

static enum s3_target find_target(const struct s3_head *head, const struct s3_request *request)
{
    if (is_health_check(head, request))
        return S3_ON_HEALTH;
    if (request->key)
        return S3_ON_OBJECT;
    return request->bucket ? S3_ON_BUCKET : S3_ON_SERVICE;
}

static enum s3_operation find_operation(const struct s3_request *request, enum s3_target target)
{
    bool copies = s3_header(request, "x-amz-copy-source") != NULL;
    enum s3_operation found = S3_OPERATION_UNKNOWN;
    for (enum s3_operation operation = 0; routes[operation].name; operation++) {
        const struct s3_route *route = &routes[operation];
        if (route->method != request->method || route->target != target ||
            ((route->flags & S3_COPY_SOURCE) && !copies))
            continue;
        if (route->selector && s3_query(request, route->selector))
            return operation;
        if (route->selector == NULL && found == S3_OPERATION_UNKNOWN)
            found = operation;
    }
    return found;
}

void s3_route_find(struct s3_head *head, const char *domain, struct s3_request *request)
{
    request->method = method_of(head->method);
    find_names(head, domain, request);
    find_fields(head, request);
    request->operation = find_operation(request, find_target(head, request));
}

/* ---- checking ---- */

/* Parses x-amz-copy-source, a percent-encoded [/]BUCKET/KEY[?versionId=ID], into the request's
 * source_bucket and source_key. Returns false after s3_refuse(). */
static bool read_copy_source(struct s3_head *head, struct s3_request *request)
{
    const char *header = s3_header(request, "x-amz-copy-source");
    const char *version = strstr(header, "?versionId=");
    size_t size = version ? (size_t)(version - header) : strlen(header);
    char *bucket = s3_head_decode(head, slice_of(header, size), '+');
    bucket = bucket && bucket[0] == '/' ? bucket + 1 : bucket;
    char *slash = bucket ? strchr(bucket, '/') : NULL;
    if (slash)
        *slash = '\0';
    if (slash == NULL || !s3_is_bucket_name(bucket))
        return s3_refuse_with(head, S3_INVALID_ARGUMENT,
                              "x-amz-copy-source must be BUCKET/KEY, percent-encoded.");
    request->source_version = version ? version + strlen("?versionId=") : NULL;
    request->source_bucket = bucket;
    request->source_key = slash + 1;
    enum s3_error error = s3_key_check(&request->source_key);
    return error == S3_OK || s3_refuse(head, error);
}

bool s3_route_check(struct s3_head *head, struct s3_request *request)
{
    if (request->method == S3_METHOD_OTHER)
        return s3_refuse(head, S3_METHOD_NOT_ALLOWED);
    if (request->bucket && !s3_is_bucket_name(request->bucket))
        return s3_refuse(head, S3_INVALID_BUCKET_NAME);
    enum s3_error error = request->key ? s3_key_check(&request->key) : S3_OK;
    if (error != S3_OK)
        return s3_refuse(head, error);
    if (request->operation == S3_OPERATION_UNKNOWN)
        return s3_refuse_with(head, S3_NOT_IMPLEMENTED,
                              "toystore does not support this operation.");
    bool copies = s3_route_of(request->operation)->flags & S3_COPY_SOURCE;
    return s3_tolerate_parameters(head, request) &&
           s3_tolerate_headers(head, request, request->operation) &&
           (!copies || read_copy_source(head, request));
}
