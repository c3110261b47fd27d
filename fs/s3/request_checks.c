/* The steps from the headers of a request to its handler. Each can end the request with an error.
 *
 *   1. the signature (auth/request_authentication.c)
 *   2. names, parameters and headers
 *   3. the rights of an access key
 *   4. the bucket, and its attributes if needed
 *   5. public access to it
 *   6. a body that is not streamed
 *
 * A key may also read whatever is public. If only that could allow a request, every refusal is the
 * same, so a key for one directory learns nothing about the others. */
#include "s3/request_state.h"
#include "s3/versions/versioning_and_object_lock.h"
#include "s3/xml_schema.h"

#include <stdlib.h>

static void (*const handlers[])(struct s3_request *request) = {
#define S3_OPERATION(id, name, handler, ...) handler,
#include "s3/operations.def"
#undef S3_OPERATION
    NULL};

void s3_fail_refused(struct s3_exchange *exchange)
{
    s3_fail(&exchange->request, exchange->head.error);
}

/* ---- the body ---- */

struct collection {
    struct s3_request *request;
    struct buf body;
    struct s3_element *document;
};

static void collection_free(void *arg)
{
    struct collection *collection = arg;
    buf_free(&collection->body);
    free(collection->document);
}

static void collection_on_piece(void *arg, const struct s3_piece *piece)
{
    struct collection *collection = arg;
    struct s3_request *request = collection->request;
    if (piece->error != S3_OK) {
        s3_fail(request, piece->error);
        return;
    }
    buf_append(&collection->body, piece->data.data, piece->data.size);
    if (!piece->last) {
        s3_body_read(request, collection_on_piece, collection);
        return;
    }
    enum s3_body kind = s3_route_of(request->operation)->body;
    request->body = buf_slice(&collection->body);
    if (kind == S3_BODY_XML || (kind == S3_BODY_XML_OR_NONE && request->body.size > 0)) {
        struct s3_xml_refusal refusal;
        request->document = collection->document =
            s3_xml_read(request->operation, request->body, &refusal);
        if (request->document == NULL) {
            s3_fail_with(request, refusal.error, "%s", refusal.why);
            return;
        }
    }
    handlers[request->operation](request);
}

static void start_handler(struct s3_exchange *exchange)
{
    struct s3_request *request = &exchange->request;
    enum s3_body kind = s3_route_of(request->operation)->body;
    if (kind == S3_BODY_STREAM || (kind == S3_BODY_NONE && s3_wire_size(&exchange->head) == 0)) {
        handlers[request->operation](request);
        return;
    }
    struct collection *collection = s3_alloc(request, sizeof *collection);
    collection->request = request;
    s3_defer(request, collection_free, collection);
    s3_body_read(request, collection_on_piece, collection);
}

/* ---- the bucket ---- */

static bool may_be_public(const struct s3_request *request)
{
    enum s3_needs needs = s3_route_of(request->operation)->needs;
    return needs == S3_NEEDS_OBJECT_READ || needs == S3_NEEDS_PREFIX || needs == S3_NEEDS_BUCKET;
}

static bool allows_anonymous(const struct s3_request *request)
{
    return s3_route_of(request->operation)->needs == S3_NEEDS_NOTHING ||
           (may_be_public(request) && request->bucket_node && s3_public_allows(request));
}

/* Ends the request with AccessDenied, and says what its access key allows. */
static void fail_for_key(struct s3_request *request)
{
    const struct s3_grant *grant = &request->identity.grant;
    struct buf below = {0};
    s3_directories_format(&grant->below, &below);
    const char *where = s3_string(request, buf_slice(&below));
    buf_free(&below);
    s3_fail_with(request, S3_ACCESS_DENIED, "The access key %s allows only %s access%s%s.",
                 request->identity.name, s3_grant_access(grant), where[0] ? " below " : "", where);
}

static bool sets_object_acl(const struct s3_request *request)
{
    return request->key && s3_header(request, "x-amz-acl");
}

static void after_settings(void *arg)
{
    struct s3_request *request = arg;
    struct s3_exchange *exchange = s3_exchange_of(request);
    if (request->identity.name == NULL && !allows_anonymous(request))
        s3_fail(request, S3_ANONYMOUS);
    else if (exchange->only_if_public && !allows_anonymous(request))
        fail_for_key(request);
    else if (sets_object_acl(request) && s3_object_acl_check(request) != S3_OK)
        s3_fail_with(request, S3_NOT_IMPLEMENTED,
                     "Objects have no ACLs of their own: x-amz-acl must agree with the bucket's "
                     "ACL or policy.");
    else
        start_handler(exchange);
}

/* If the bucket's lookup failed or found no directory, fails the request and returns true. */
static bool bucket_failed(struct s3_request *request, const struct vfs_result *result)
{
    bool absent =
        result->error == -ENOENT || (result->error == 0 && !S_ISDIR(result->attr.st_mode));
    if (absent && s3_exchange_of(request)->only_if_public)
        fail_for_key(request);
    else if (absent)
        s3_fail(request, S3_NO_SUCH_BUCKET);
    else if (result->error < 0)
        s3_fail_vfs(request, result);
    return absent || result->error < 0;
}

static void admit_on_bucket(void *arg, const struct vfs_result *result)
{
    struct s3_request *request = arg;
    if (bucket_failed(request, result))
        return;
    request->bucket_node = vfs_node_ref(result->node);
    request->bucket_attr = result->attr;
    s3_settings_load(request, after_settings, request);
}

static void admit_on_bucket_xattrs(void *arg, const struct vfs_result *result)
{
    struct s3_request *request = arg;
    size_t count = result->error == 0 ? result->count : 0;
    struct vfs_xattr *xattrs = s3_alloc(request, count * sizeof *xattrs);
    for (size_t i = 0; i < count; i++) {
        struct slice value = result->xattrs[i].value;
        xattrs[i] = (struct vfs_xattr){s3_string(request, slice_str(result->xattrs[i].name)),
                                       slice_of(s3_string(request, value), value.size)};
    }
    request->bucket_xattrs = xattrs;
    request->bucket_xattr_count = count;
    admit_on_bucket(request, result);
}

static void find_bucket(struct s3_exchange *exchange)
{
    struct s3_request *request = &exchange->request;
    unsigned flags = s3_route_of(request->operation)->flags;
    struct vfs_path path = {.text = request->bucket};
    if (flags & S3_NO_LOOKUP)
        after_settings(request);
    else if ((flags & S3_BUCKET_XATTRS) || request->identity.name == NULL ||
             exchange->only_if_public || s3_header(request, "origin") || sets_object_acl(request))
        vfs_xattrs(s3_vfs(request), path, admit_on_bucket_xattrs, request);
    else
        vfs_stat(s3_vfs(request), path, admit_on_bucket, request);
}

/* ---- the headers ---- */

static void admit_on_source_xattrs(void *arg, const struct vfs_result *result)
{
    struct s3_request *request = arg;
    struct s3_request reading = {.operation = S3_GET_OBJECT,
                                 .bucket = request->source_bucket,
                                 .key = request->source_key,
                                 .bucket_xattrs = result->xattrs,
                                 .bucket_xattr_count = result->count};
    if (result->error < 0 && result->error != -ENOENT)
        s3_fail_vfs(request, result);
    else if (result->error == 0 && S_ISDIR(result->attr.st_mode) && s3_public_allows(&reading))
        find_bucket(s3_exchange_of(request));
    else
        fail_for_key(request);
}

/* Continues with the bucket if the request's access key, or the public, may read its copy source.
 * Only the current version of an object is public. */
static void check_source(struct s3_exchange *exchange)
{
    struct s3_request *request = &exchange->request;
    if (request->source_key == NULL || request->identity.name == NULL ||
        s3_allows(request, S3_READ, request->source_bucket, request->source_key))
        find_bucket(exchange);
    else if (strstr(s3_header(request, "x-amz-copy-source"), "?versionId="))
        fail_for_key(request);
    else
        vfs_xattrs(s3_vfs(request), (struct vfs_path){.text = request->source_bucket},
                   admit_on_source_xattrs, request);
}

void s3_admit_identified(struct s3_exchange *exchange)
{
    struct s3_request *request = &exchange->request;
    struct s3_head *head = &exchange->head;
    if (!s3_route_check(head, request)) {
        s3_fail_refused(exchange);
        return;
    }
    exchange->only_if_public = request->identity.name && !s3_rights_suffice(request);
    if (exchange->only_if_public && !may_be_public(request)) {
        fail_for_key(request);
        return;
    }
    if (!s3_payload_begin(&exchange->input.payload, head, request, &exchange->signer)) {
        s3_fail_refused(exchange);
        return;
    }
    request->body_size = exchange->input.payload.announced;
    if (exchange->input.state == S3_INPUT_UNCHECKED)
        exchange->input.state = S3_INPUT_OPEN;
    s3_exchange_resume(exchange);
    check_source(exchange);
}

void s3_admit(struct s3_exchange *exchange)
{
    if (exchange->head.error != S3_OK) {
        s3_fail_refused(exchange);
        return;
    }
    s3_route_find(&exchange->head, exchange->server->domain, &exchange->request);
    s3_identify(exchange);
}

enum s3_error s3_adopt_form(struct s3_request *request, const char *key,
                            const struct s3_field *headers, size_t count)
{
    struct s3_head *head = &s3_exchange_of(request)->head;
    struct s3_fields copies = {0};
    const char *origin = s3_header(request, "origin");
    for (size_t i = 0; i < count; i++)
        s3_fields_add(&copies, &head->arena, s3_head_lowercase(head, headers[i].name),
                      s3_string(request, slice_str(headers[i].value)));
    if (origin) /* for the CORS headers of the response */
        s3_fields_add(&copies, &head->arena, "origin", origin);
    request->headers = copies.items;
    request->header_count = copies.count;
    key = s3_string(request, slice_str(key));
    enum s3_error error = s3_key_check(&key);
    if (error != S3_OK)
        return error;
    request->key = key;
    if (!s3_allows(request, S3_CREATE, request->bucket, key))
        return request->identity.name ? S3_ACCESS_DENIED : S3_ANONYMOUS;
    s3_tolerate_headers(head, request, s3_route_named("PutObject"));
    return head->error;
}
