/* The operations on a bucket's lifecycle rules, and the headers that announce their effect. */
#include "http/headers.h"
#include "s3/lifecycle/lifecycle.h"
#include "s3/lifecycle/rules.h"
#include "vfs/bucket_settings.h"

#include <stdlib.h>

/* ---- parsed rules, shared by the requests ---- */

enum { CACHED_MAX = 16 };

struct cache {
    struct {
        struct blob *text; /* the XML text of the cached rules; NULL: the slot is free */
        struct lifecycle rules;
    } slots[CACHED_MAX];
    size_t next;
};

static void *cache_create(const struct vfs_config *config)
{
    (void)config;
    return base_alloc(sizeof(struct cache));
}

static void cache_destroy(void *state)
{
    struct cache *cache = state;
    for (size_t i = 0; i < CACHED_MAX; i++) {
        blob_unref(&cache->slots[i].text);
        lifecycle_free(&cache->slots[i].rules);
    }
    free(cache);
}

/* Returns the rules of a stored document, valid until the next call; none if it is malformed. */
static const struct lifecycle *rules_of(struct s3_request *request, struct slice text)
{
    static const struct s3_shared_kind kind = {cache_create, cache_destroy};
    struct cache *cache = s3_shared(request, &kind);
    const char *why;
    for (size_t i = 0; i < CACHED_MAX; i++)
        if (cache->slots[i].text && slice_equal(blob_slice(cache->slots[i].text), text))
            return &cache->slots[i].rules;
    size_t at = cache->next++ % CACHED_MAX;
    blob_unref(&cache->slots[at].text);
    lifecycle_free(&cache->slots[at].rules);
    cache->slots[at].text = blob_copy(text);
    lifecycle_parse(text, &cache->slots[at].rules, &why);
    return &cache->slots[at].rules;
}

/* Returns false if no rule will delete `subject`. Otherwise sets the date, and the rule's ID in a
 * form for headers. */
static bool find_expiry(struct s3_request *request, const struct lifecycle_subject *subject,
                        char ret_date[DATE_SIZE], const char **ret_id)
{
    const struct bucket_settings *settings = &request->settings;
    if (settings->lifecycle.size == 0 || settings->lifecycle_paused)
        return false;
    struct lifecycle_expiry expiry =
        lifecycle_judge(rules_of(request, settings->lifecycle), subject, LIFECYCLE_DAY_S);
    if (expiry.at_s > LIFECYCLE_SHOWN_MAX_S)
        return false;
    struct buf id = {0};
    date_write(expiry.at_s, ret_date);
    s3_url_encode(slice_str(expiry.rule->id ? expiry.rule->id : ""), true, &id);
    *ret_id = s3_string(request, buf_slice(&id));
    buf_free(&id);
    return true;
}

void s3_lifecycle_reply_upload(struct s3_request *request, int64_t initiated_s)
{
    struct lifecycle_subject upload = {
        .kind = LIFECYCLE_UPLOAD, .key = request->key, .since_s = initiated_s};
    char date[DATE_SIZE];
    const char *id;
    if (!find_expiry(request, &upload, date, &id))
        return;
    s3_reply_header(request, "x-amz-abort-date", date);
    s3_reply_header(request, "x-amz-abort-rule-id", id);
}

void s3_lifecycle_reply(struct s3_request *request, const struct stat *attr,
                        const struct slice *tags)
{
    static const struct slice no_tags;
    if (!S_ISREG(attr->st_mode) || s3_query(request, "versionId"))
        return;
    struct lifecycle_subject object = {.kind = LIFECYCLE_CURRENT,
                                       .key = request->key,
                                       .size = (uint64_t)attr->st_size,
                                       .tags = tags ? tags : &no_tags,
                                       .since_s = lifecycle_written_s(attr)};
    char date[DATE_SIZE];
    const char *id;
    if (find_expiry(request, &object, date, &id))
        s3_reply_header(request, "x-amz-expiration",
                        s3_format(request, "expiry-date=\"%s\", rule-id=\"%s\"", date, id));
}

void s3_lifecycle_reply_stored(struct s3_request *request, uint64_t size,
                               const struct s3_metadata *metadata)
{
    if (request->settings.lifecycle.size == 0 || s3_key_is_directory(request->key))
        return;
    const struct store_face *face = s3_face(request);
    struct vfs_result stored = {.xattrs = metadata->xattrs, .count = metadata->count};
    struct stat attr = {.st_mode = S_IFREG,
                        .st_size = (off_t)size,
                        .st_ctim.tv_sec = face->wall_ns(face->arg) / 1000000000};
    s3_lifecycle_reply(request, &attr, vfs_xattr_find(&stored, S3_XATTR_TAGS));
}

/* ---- the operations ---- */

/* Terraform repeats its GET until this header has Amazon's default. It concerns only transitions,
 * which are refused, so the value in a PUT has no effect and is not stored. */
static void reply_transition_default(struct s3_request *request)
{
    s3_reply_header(request, "x-amz-transition-default-minimum-object-size",
                    "all_storage_classes_128K");
}

void s3_get_bucket_lifecycle(struct s3_request *request)
{
    const struct bucket_settings *settings = &request->settings;
    if (settings->lifecycle.size == 0) {
        s3_fail(request, S3_NO_SUCH_LIFECYCLE);
        return;
    }
    const struct lifecycle *rules = rules_of(request, settings->lifecycle);
    struct s3_xml xml;
    if (rules->count == 0) {
        s3_fail_with(request, S3_INTERNAL_ERROR,
                     "This node does not understand the stored rules, and does not run them; "
                     "upgrade it, or replace them.");
        return;
    }
    lifecycle_write(rules, settings->lifecycle_paused, &xml);
    reply_transition_default(request);
    s3_reply_xml(request, 200, &xml);
}

struct replacement {
    struct s3_request *request;
    struct slice rules; /* the bucket's new lifecycle rules; empty: none */
};

static int replace_edit(void *arg, struct bucket_settings *settings)
{
    settings->lifecycle = ((const struct replacement *)arg)->rules;
    settings->lifecycle_paused = false;
    return 0;
}

static void replace_on_changed(void *arg, int error, const char *why,
                               const struct bucket_settings *settings)
{
    const struct replacement *replacement = arg;
    struct s3_request *request = replacement->request;
    (void)settings;
    if (error < 0) {
        s3_fail_write(request, &(struct vfs_result){.error = error, .why = why});
    } else if (replacement->rules.size > 0) {
        reply_transition_default(request);
        s3_reply(request, 200);
    } else {
        s3_reply(request, 204);
    }
}

static void replace_rules(struct s3_request *request, struct slice rules)
{
    struct replacement *replacement = s3_alloc(request, sizeof *replacement);
    *replacement = (struct replacement){request, slice_of(s3_string(request, rules), rules.size)};
    bucket_settings_change(request->bucket_node, replace_edit, replace_on_changed, replacement);
}

void s3_put_bucket_lifecycle(struct s3_request *request)
{
    struct lifecycle rules;
    struct s3_xml xml = {0};
    struct slice text = {0};
    const char *why;
    enum s3_error error = lifecycle_parse(request->body, &rules, &why);
    if (error == S3_OK) {
        lifecycle_write(&rules, false, &xml);
        text = s3_xml_finish(&xml);
    }
    if (error != S3_OK)
        s3_fail_with(request, error, "%s", why);
    else if (text.size > BUCKET_LIFECYCLE_SIZE_MAX)
        s3_fail_with(request, S3_INVALID_REQUEST, "The rules of a bucket can have 512 KiB.");
    else
        replace_rules(request, text);
    s3_xml_free(&xml);
    lifecycle_free(&rules);
}

void s3_delete_bucket_lifecycle(struct s3_request *request)
{
    replace_rules(request, slice_str(""));
}
