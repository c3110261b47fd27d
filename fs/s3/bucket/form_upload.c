/* PostObject: an upload from an HTML form.
 *
 * The credentials are fields of the body, so the request starts anonymous. Once the fields have
 * arrived, their signature and policy are checked, and only then is the file written. It is
 * published when the whole form has been read and found well-formed. */
#include "base/bulk_buffer.h"
#include "s3/bucket/form_parser.h"
#include "s3/bucket/form_policy.h"
#include "s3/request_headers.h"
#include "s3/lifecycle/lifecycle.h"
#include "s3/object/object_priv.h"
#include "s3/xml_schema.h"

#include <stdlib.h>

#define FILENAME "${filename}"

struct post {
    struct s3_request *request;
    struct s3_form form;
    const char *location; /* the bucket's URL, ending with "/" */
    /* The form's fields with ${filename} expanded, and "bucket". */
    struct s3_field fields[S3_FORM_FIELDS_MAX + 1];
    size_t count;

    struct s3_metadata *metadata;
    struct s3_writer *writer; /* NULL until the form has been admitted */
    uint64_t size, size_min, size_max;
    struct s3_hasher hashers[S3_CHECKSUM_KINDS]; /* MD5, and each checksum that the form has */
    /* The checksums that the form states; kind NONE where it has none. */
    struct s3_checksum expected[S3_CHECKSUM_KINDS];

    struct s3_piece piece; /* the current piece of the body; its `error` becomes the parser's */
    struct slice parsed;   /* the uploaded file's bytes in `piece` */
    struct blob *copy;     /* a copy of `parsed`, which the file layer can keep */
};

static void post_on_piece(void *arg, const struct s3_piece *piece);

static const char *field(const struct post *post, const char *name)
{
    return s3_field_find(post->fields, post->count, name);
}

/* ---- admission. A function that returns false has ended the request. ---- */

static bool check(struct post *post, enum s3_error error)
{
    if (error != S3_OK)
        s3_fail(post->request, error);
    return error == S3_OK;
}

static bool refuse(struct post *post, enum s3_error error, const char *why)
{
    s3_fail_with(post->request, error, "%s", why);
    return false;
}

/* Copies the form's fields to `post`, replaces ${filename} in them, and adds "bucket" if it is
 * missing. Fails the request if there is no key, or the form names another bucket. The policy
 * applies to the expanded values. Only the first variable of a field is expanded, which bounds
 * their size. */
static bool expand_fields(struct post *post)
{
    struct s3_request *request = post->request;
    for (size_t i = 0; i < post->form.count; i++) {
        struct s3_field *copy = &post->fields[post->count++];
        *copy = post->form.fields[i];
        const char *variable = strstr(copy->value, FILENAME);
        if (variable && strlen(post->form.filename) > S3_KEY_MAX)
            return check(post, S3_KEY_TOO_LONG);
        if (variable)
            copy->value = s3_format(request, "%.*s%s%s", (int)(variable - copy->value), copy->value,
                                    post->form.filename, variable + strlen(FILENAME));
    }
    const char *bucket = field(post, "bucket");
    if (bucket == NULL)
        post->fields[post->count++] = (struct s3_field){"bucket", request->bucket};
    else if (strcmp(bucket, request->bucket) != 0)
        return refuse(post, S3_ACCESS_DENIED, "The form is for another bucket.");
    return field(post, "key") || refuse(post, S3_INVALID_ARGUMENT,
                                        "The form needs a field named key "
                                        "before its file.");
}

static bool check_policy(struct post *post)
{
    enum { NS_PER_S = 1000000000 };
    struct s3_request *request = post->request;
    const struct store_face *face = s3_face(request);
    const char *policy = field(post, "policy");
    if (!check(post, s3_authenticate_form(request, post->fields, post->count)))
        return false;
    if (request->identity.name == NULL || policy == NULL)
        return refuse(post, S3_ACCESS_DENIED, "The form needs a signed policy.");
    struct s3_form_verdict verdict = s3_form_policy_check(
        slice_str(policy), post->fields, post->count, face->wall_ns(face->arg) / NS_PER_S);
    post->size_min = verdict.size_min;
    post->size_max = verdict.size_max;
    return verdict.error == S3_OK || refuse(post, verdict.error, verdict.why);
}

static enum s3_checksum_kind checksum_kind(const char *name)
{
    if (strcmp(name, "content-md5") == 0)
        return S3_CHECKSUM_MD5;
    return starts_with(name, "x-amz-checksum-")
               ? s3_checksum_named(name + strlen("x-amz-checksum-"))
               : S3_CHECKSUM_NONE;
}

static bool expect_checksum(struct post *post, enum s3_checksum_kind kind, const char *text)
{
    if (post->hashers[kind].kind != S3_CHECKSUM_NONE ||
        !s3_checksum_parse(kind, slice_str(text), &post->expected[kind]))
        return refuse(post, S3_INVALID_DIGEST, "A checksum must be in base64, and given once.");
    s3_hasher_begin(&post->hashers[kind], kind);
    return true;
}

static bool is_header(const char *name)
{
    static const char *const own[] = {"x-amz-algorithm", "x-amz-credential", "x-amz-date",
                                      "x-amz-signature", "x-amz-checksum-algorithm"};
    for (size_t i = 0; i < ARRAY_COUNT(own); i++)
        if (strcmp(name, own[i]) == 0)
            return false;
    return starts_with(name, "x-amz-") || starts_with(name, "content-") ||
           strcmp(name, "cache-control") == 0 || strcmp(name, "expires") == 0;
}

/* Turns the fields into the headers of a PutObject. */
static bool adopt_fields(struct post *post)
{
    struct s3_request *request = post->request;
    struct s3_field *headers = s3_alloc(request, (post->count + 1) * sizeof *headers);
    size_t count = 0;
    for (size_t i = 0; i < post->count; i++) {
        struct s3_field given = post->fields[i];
        enum s3_checksum_kind kind = checksum_kind(given.name);
        if (starts_with(given.name, "if-"))
            return refuse(post, S3_NOT_IMPLEMENTED, "An upload from a form cannot be conditional.");
        if (kind != S3_CHECKSUM_NONE && !expect_checksum(post, kind, given.value))
            return false;
        if (strcmp(given.name, "acl") == 0)
            given.name = "x-amz-acl";
        if (kind == S3_CHECKSUM_NONE && is_header(given.name))
            headers[count++] = given;
    }
    return check(post, s3_adopt_form(request, field(post, "key"), headers, count)) &&
           (s3_object_acl_check(request) == S3_OK ||
            refuse(post, S3_NOT_IMPLEMENTED,
                   "The field acl must agree with the bucket's ACL or policy."));
}

static bool take_tags(struct post *post, struct s3_metadata *metadata, const char *xml)
{
    struct s3_xml_refusal refusal;
    struct s3_element *document = s3_xml_read(S3_PUT_OBJECT_TAGGING, slice_str(xml), &refusal);
    struct buf stored = {0};
    const char *why = refusal.why;
    enum s3_error error =
        document ? s3_tags_from_xml(document, S3_OBJECT_TAGS_MAX, &stored, &why) : refusal.error;
    if (error == S3_OK && stored.size > 0)
        s3_metadata_set(metadata, S3_XATTR_TAGS, buf_slice(&stored));
    buf_free(&stored);
    free(document);
    return error == S3_OK || refuse(post, error, why);
}

static bool start_writer(struct post *post)
{
    struct s3_metadata *metadata = post->metadata = s3_metadata_new(post->request);
    const char *tags = field(post, "tagging");
    if (!s3_metadata_take(metadata, post->request, S3_METADATA_HEADERS | S3_METADATA_TAGS) ||
        (tags && !take_tags(post, metadata, tags)))
        return false;
    if (post->hashers[S3_CHECKSUM_MD5].kind == S3_CHECKSUM_NONE)
        s3_hasher_begin(&post->hashers[S3_CHECKSUM_MD5], S3_CHECKSUM_MD5);
    post->writer = s3_writer_new(post->request, metadata);
    return true;
}

/* ---- the response ---- */

static const char *with_encoded(struct post *post, const char *start, const char *text,
                                bool keep_slashes)
{
    struct buf url = {0};
    buf_append(&url, start, strlen(start));
    s3_url_encode(slice_str(text), keep_slashes, &url);
    const char *result = s3_string(post->request, buf_slice(&url));
    buf_free(&url);
    return result;
}

static void reply_redirect(struct post *post, const char *target, const char *etag)
{
    struct s3_request *request = post->request;
    int size = (int)strcspn(target, "#");
    s3_reply_header(request, "Location",
                    s3_format(request, "%.*s%c%s%s%s%s", size, target,
                              memchr(target, '?', (size_t)size) ? '&' : '?',
                              with_encoded(post, "bucket=", request->bucket, false),
                              with_encoded(post, "&key=", request->key, false),
                              with_encoded(post, "&etag=", etag, false), target + size));
    s3_reply(request, 303);
}

static void reply_stored(struct post *post)
{
    struct s3_request *request = post->request;
    const char *etag = s3_etag_quoted(request, post->writer->etag);
    const char *status = field(post, "success_action_status");
    const char *target = field(post, "success_action_redirect");
    const char *location = with_encoded(post, post->location, request->key, true);
    struct s3_xml xml;
    s3_reply_header(request, "ETag", etag);
    s3_lifecycle_reply_stored(request, post->size, post->metadata);
    target = target ? target : field(post, "redirect");
    if (target && (starts_with(target, "http://") || starts_with(target, "https://"))) {
        reply_redirect(post, target, etag);
        return;
    }
    s3_reply_header(request, "Location", location);
    if (status == NULL || strcmp(status, "201") != 0) {
        s3_reply(request, status && strcmp(status, "200") == 0 ? 200 : 204);
        return;
    }
    s3_xml_begin(&xml, "PostResponse");
    s3_xml_text(&xml, "Location", location);
    s3_xml_text(&xml, "Bucket", request->bucket);
    s3_xml_text(&xml, "Key", request->key);
    s3_xml_text(&xml, "ETag", etag);
    s3_reply_xml(request, 201, &xml);
}

/* ---- the file ---- */

static void post_on_published(void *arg)
{
    struct post *post = arg;
    if (post->writer->result != S3_WRITE_OK)
        s3_fail_result(post->request, post->writer->result, &post->writer->cause);
    else
        reply_stored(post);
}

static void post_commit(void *arg)
{
    struct post *post = arg;
    if (post->size < post->size_min) {
        refuse(post, S3_ENTITY_TOO_SMALL, "The file is smaller than the form's policy allows.");
        return;
    }
    for (size_t kind = 0; kind < S3_CHECKSUM_KINDS; kind++) {
        if (post->hashers[kind].kind == S3_CHECKSUM_NONE)
            continue;
        struct s3_checksum found = s3_hasher_end(&post->hashers[kind]);
        if (post->expected[kind].kind != S3_CHECKSUM_NONE &&
            !s3_checksum_equal(&found, &post->expected[kind])) {
            s3_fail(post->request, S3_BAD_DIGEST);
            return;
        }
        if (kind == S3_CHECKSUM_MD5)
            s3_hex_encode(slice_of(found.bytes, S3_MD5_SIZE), post->writer->etag);
        else
            post->writer->checksum.sum = found;
    }
    post->writer->size = post->size;
    s3_writer_publish(post->writer, post_on_published, post);
}

static void post_continue(struct post *post)
{
    if (post->piece.last)
        s3_await_data(post->request, post_commit, post);
    else
        s3_body_read(post->request, post_on_piece, post);
}

static void post_on_written(void *arg, const struct vfs_result *result)
{
    struct post *post = arg;
    if (result->error < 0)
        s3_fail_write(post->request, result);
    else
        post_continue(post);
}

static void post_digest(void *arg)
{
    struct post *post = arg;
    for (size_t kind = 0; kind < S3_CHECKSUM_KINDS; kind++)
        s3_hasher_add(&post->hashers[kind], post->parsed);
    post->copy = bulk_copy(post->parsed);
}

static void post_on_digested(void *arg)
{
    struct post *post = arg;
    vfs_write(post->writer->file, post->size - post->parsed.size, blob_slice(post->copy),
              post_on_written, post);
    blob_unref(&post->copy);
}

static void post_parse(void *arg)
{
    struct post *post = arg;
    struct s3_piece *piece = &post->piece;
    piece->error = s3_form_feed(&post->form, piece->data, piece->last, &post->parsed);
}

static void post_on_parsed(void *arg)
{
    struct post *post = arg;
    if (post->piece.error != S3_OK) {
        refuse(post, post->piece.error, post->form.why);
        return;
    }
    if (post->form.filename && post->writer == NULL &&
        !(expand_fields(post) && check_policy(post) && adopt_fields(post) && start_writer(post)))
        return;
    post->size += post->parsed.size;
    if (post->size > post->size_max)
        refuse(post, S3_ENTITY_TOO_LARGE, "The file is larger than the form's policy allows.");
    else if (post->parsed.size > 0 && s3_key_is_directory(post->request->key))
        s3_fail(post->request, S3_PATH_CONFLICT);
    else if (post->parsed.size > 0)
        s3_compute(post->request, post->parsed.size, post_digest, post_on_digested, post);
    else
        post_continue(post);
}

static void post_on_piece(void *arg, const struct s3_piece *piece)
{
    struct post *post = arg;
    post->piece = *piece;
    if (check(post, piece->error))
        s3_compute(post->request, piece->data.size, post_parse, post_on_parsed, post);
}

static void post_free(void *arg)
{
    struct post *post = arg;
    s3_form_free(&post->form);
    blob_unref(&post->copy);
    for (size_t kind = 0; kind < S3_CHECKSUM_KINDS; kind++)
        s3_hasher_free(&post->hashers[kind]);
}

void s3_post_object(struct s3_request *request)
{
    const char *type = s3_header(request, "content-type"), *host = s3_header(request, "host");
    struct post *post = s3_alloc(request, sizeof *post);
    post->request = request;
    post->location =
        host ? s3_format(request, "http%s://%s/", request->secure ? "s" : "", host) : "/";
    if (!request->virtual_host)
        post->location =
            s3_format(request, "%s/", with_encoded(post, post->location, request->bucket, false));
    s3_defer(request, post_free, post);
    enum s3_error error = s3_form_begin(&post->form, slice_str(type ? type : ""));
    if (error != S3_OK)
        refuse(post, error, post->form.why);
    else
        s3_body_read(request, post_on_piece, post);
}
