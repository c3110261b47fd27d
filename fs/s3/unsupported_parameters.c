/* Sorts the parameters and headers of a request into three kinds. Those that the operation's row in
 * operations.def lists stay. Those that ask for a feature that the operation lacks are refused with
 * 501. All others ask for nothing, and are removed, so that no handler can act on them. */
#include "s3/route.h"

#include <strings.h>

/* ---- lists in the format of operations.def ---- */

enum listed { NOT_LISTED, LISTED_WITH_OTHER_VALUE, LISTED };

static bool is_among(struct slice choices, const char *value)
{
    size_t size = strlen(value);
    for (size_t at = 0; at < choices.size;) {
        size_t length = strcspn((const char *)choices.data + at, "| ");
        if (length == size && strncasecmp((const char *)choices.data + at, value, size) == 0)
            return true;
        at += length + 1;
    }
    return false;
}

static enum listed list_find(const char *list, struct s3_field field)
{
    enum listed found = NOT_LISTED;
    struct slice item;
    while (s3_list_next(&list, ' ', &item)) {
        const char *text = (const char *)item.data;
        size_t size = strcspn(text, "*= ");
        if (strncmp(field.name, text, size) != 0 || (text[size] != '*' && field.name[size]))
            continue;
        if (text[size] != '=' ||
            is_among(slice_of(text + size + 1, item.size - size - 1), field.value))
            return LISTED;
        found = LISTED_WITH_OTHER_VALUE;
    }
    return found;
}

static bool list_has(const char *list, struct s3_field field)
{
    return list_find(list, field) == LISTED;
}

static bool only_reads(const struct s3_route *route)
{
    return route->method == S3_GET || route->method == S3_HEAD;
}

/* ---- parameters ---- */

/* The subresources of Amazon S3 and MinIO, whether or not toystore has them. */
static const char object_subresources[] =
    "acl annotation annotationName attributes encryption lambdaArn legal-hold partNumber "
    "renameObject restore retention select select-type tagging torrent uploadId uploads versionId";
static const char bucket_subresources[] =
    "abac accelerate analytics cors delete events intelligent-tiering inventory lifecycle location "
    "logging metadataAnnotationTable metadataConfiguration metadataInventoryTable "
    "metadataJournalTable metadataTable metrics notification object-lock ownershipControls policy "
    "policyStatus publicAccessBlock replication replication-* requestPayment session versioning "
    "versions website";
static const char signature_parameters[] = "AWSAccessKeyId Expires Signature";

bool s3_is_subresource(const char *name)
{
    struct s3_field field = {name, ""};
    return list_has(object_subresources, field) || list_has(bucket_subresources, field);
}

/* Whether a parameter that the route does not list may select another operation. */
static bool selects_operation(const struct s3_route *route, struct s3_field parameter)
{
    bool bare = parameter.value[0] == '\0';
    /* The link /bucket/a.png?location=paris names no setting of the bucket. */
    if (only_reads(route) && route->target == S3_ON_OBJECT && !bare)
        return list_has(object_subresources, parameter);
    if (s3_is_subresource(parameter.name))
        return true;
    /* Amazon keeps adding subresources, each a word without a value. To ignore a future one would
     * overwrite or delete the object or bucket. Names that start with "x-" are reserved for logs.
     */
    char first = (char)(parameter.name[0] | ('a' - 'A'));
    return !only_reads(route) && route->selector == NULL && bare && first >= 'a' && first <= 'z' &&
           !list_has("x-* X-*", parameter);
}

static bool is_repeated(const struct s3_head *head, const char *name)
{
    size_t count = 0;
    for (size_t i = 0; i < head->query.count; i++)
        count += strcmp(head->query.items[i].name, name) == 0;
    return count > 1;
}

bool s3_tolerate_parameters(struct s3_head *head, struct s3_request *request)
{
    const struct s3_route *route = s3_route_of(request->operation);
    struct s3_fields kept = {0};
    for (size_t i = 0; i < head->query.count; i++) {
        struct s3_field parameter = head->query.items[i];
        bool selects = route->selector && strcmp(parameter.name, route->selector) == 0;
        enum listed listed = selects ? LISTED : list_find(route->parameters, parameter);
        bool used_elsewhere =
            s3_stands_for_header(parameter.name) || list_has(signature_parameters, parameter);
        if ((listed == LISTED || used_elsewhere) && route->method != S3_OPTIONS &&
            is_repeated(head, parameter.name))
            return s3_refuse_with(head, S3_INVALID_ARGUMENT, "The parameter %.100s is given twice.",
                                  parameter.name);
        if (used_elsewhere)
            continue;
        if (listed == LISTED)
            s3_fields_add(&kept, &head->arena, parameter.name, parameter.value);
        else if (listed == LISTED_WITH_OTHER_VALUE || selects_operation(route, parameter))
            return s3_refuse_with(head, S3_NOT_IMPLEMENTED,
                                  "toystore does not support ?%.100s%s%.100s in this request.",
                                  parameter.name, parameter.value[0] ? "=" : "", parameter.value);
    }
    request->query = kept.items;
    request->query_count = kept.count;
    return true;
}

/* ---- headers ---- */

static const char common_headers[] =
    "x-amz-algorithm x-amz-credential x-amz-date x-amz-expires x-amz-signedheaders x-amz-signature "
    "x-amz-content-sha256 x-amz-expected-bucket-owner=" S3_OWNER
    " x-amz-source-expected-bucket-owner=" S3_OWNER;
static const char body_headers[] =
    "x-amz-decoded-content-length x-amz-trailer x-amz-sdk-checksum-algorithm";

/* Headers that ask for a feature, by the operations in which they do so. */
static const char features_everywhere[] =
    "x-amz-security-token x-amz-s3session-token x-amz-server-side-encryption-customer-*";
static const char features_of_changes[] = "if-match if-none-match if-modified-since "
                                          "if-unmodified-since x-amz-if-*";
static const char features_of_uploads[] =
    "x-amz-server-side-encryption* x-amz-copy-source* x-amz-rename-source* x-amz-checksum-* "
    "x-amz-write-offset-bytes content-range";
static const char features_of_descriptions[] =
    "x-amz-acl x-amz-grant-* x-amz-object-ownership x-amz-object-lock-* x-amz-bucket-object-lock-* "
    "x-amz-bucket-namespace x-amz-storage-class x-amz-website-redirect-location";
/* Exceptions from these lists: values that ask for what happens anyway, and headers that only name
 * a checksum that is sent, or ask for one in the response. */
static const char without_effect[] =
    "x-amz-server-side-encryption-bucket-key-enabled=false x-amz-object-lock-legal-hold=OFF "
    "x-amz-bucket-object-lock-enabled=false x-amz-bucket-namespace=global "
    "x-amz-storage-class=STANDARD x-amz-object-ownership=ObjectWriter|BucketOwnerPreferred "
    "x-amz-checksum-mode x-amz-checksum-algorithm x-amz-checksum-type";

static enum listed route_find_header(const struct s3_route *route, struct s3_field header)
{
    if (strcmp(header.name, "x-amz-copy-source") == 0 && (route->flags & S3_COPY_SOURCE))
        return LISTED;
    if (route->body != S3_BODY_NONE &&
        (list_has(body_headers, header) || s3_checksum_of_header(header.name) != S3_CHECKSUM_NONE))
        return LISTED;
    enum listed listed = list_find(route->headers, header);
    return listed != NOT_LISTED ? listed : list_find(common_headers, header);
}

static bool asks_for_feature(const struct s3_route *route, struct s3_field header)
{
    bool uploads = route->method == S3_PUT || route->method == S3_POST;
    /* A checksum of an absent body describes nothing that is stored. */
    if (list_has(without_effect, header) || s3_checksum_of_header(header.name) != S3_CHECKSUM_NONE)
        return false;
    return list_has(features_everywhere, header) ||
           (!only_reads(route) && list_has(features_of_changes, header)) ||
           (uploads && list_has(features_of_uploads, header)) ||
           ((route->flags & S3_DESCRIBES) && list_has(features_of_descriptions, header));
}

/* The AWS SDK for JavaScript presigns an upload before it knows the body, and puts the checksum of
 * an empty body, and the name of its algorithm, into the URL. Any other checksum is enforced. */
static bool is_presigned_placeholder(const struct s3_head *head, struct s3_field header)
{
    enum s3_checksum_kind kind = s3_checksum_of_header(header.name);
    struct s3_checksum given, empty;
    if (s3_head_header(head, header.name) || s3_head_value(head, header.name) == NULL)
        return false;
    if (kind == S3_CHECKSUM_NONE)
        return strcmp(header.name, "x-amz-sdk-checksum-algorithm") == 0 &&
               s3_checksum_named(header.value) != S3_CHECKSUM_NONE;
    empty = s3_checksum_of(kind, slice_str(""));
    return s3_checksum_parse(kind, slice_str(header.value), &given) &&
           s3_checksum_equal(&given, &empty);
}

bool s3_tolerate_headers(struct s3_head *head, struct s3_request *request,
                         enum s3_operation operation)
{
    const struct s3_route *route = s3_route_of(operation);
    struct s3_fields kept = {0};
    for (size_t i = 0; i < request->header_count; i++) {
        struct s3_field header = request->headers[i];
        enum listed listed = list_has("x-amz-* if-* content-range", header)
                                 ? route_find_header(route, header)
                                 : LISTED;
        if (listed == LISTED && !is_presigned_placeholder(head, header))
            s3_fields_add(&kept, &head->arena, header.name, header.value);
        /* An empty condition can never hold. Any other empty header asks for nothing. */
        if (listed == LISTED || (header.value[0] == '\0' && !list_has(features_of_changes, header)))
            continue;
        /* The value is not repeated: it may be an encryption key or a token. */
        if (listed == LISTED_WITH_OTHER_VALUE || asks_for_feature(route, header))
            return s3_refuse_with(head, S3_NOT_IMPLEMENTED,
                                  "toystore does not support the header %.100s, or its value, "
                                  "in %s.",
                                  header.name, route->name);
    }
    request->headers = kept.items;
    request->header_count = kept.count;
    return true;
}
