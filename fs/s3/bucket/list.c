/* ListBuckets, ListObjects, ListObjectsV2 and ListObjectVersions: their parameters and documents.
 */
#include "s3/bucket/settings.h"
#include "base/utf8.h"
#include "s3/bucket/continuation_token.h"
#include "s3/bucket/listing_walk.h"
#include "s3/route.h"
#include "s3/versions/versioning_and_object_lock.h"

#include "http/headers.h"

#include <openssl/rand.h>
#include <stdio.h>

enum { KEYS_MAX = 1000, BUCKETS_MAX = 10000, NS_PER_MS = 1000000 };

struct listing {
    struct s3_request *request;
    struct s3_walk_query query;
    struct s3_token token;
    bool url_encoded, with_owner;
};

/* ---- parameters. A function that returns false or NULL has ended the request. ---- */

static bool read_text(struct s3_request *request, const char *name, const char **ret)
{
    const char *value = s3_query(request, name);
    *ret = value ? value : "";
    if (utf8_is_valid(slice_str(*ret)))
        return true;
    s3_fail_with(request, S3_INVALID_ARGUMENT, "%s must be UTF-8.", name);
    return false;
}

static bool read_limit(struct s3_request *request, const char *name, size_t least, size_t most,
                       size_t *ret)
{
    const char *value = s3_query(request, name);
    uint64_t number = most;
    if (value && (!number_read(slice_str(value), &number) || number < least)) {
        s3_fail_with(request, S3_INVALID_ARGUMENT, "%s must be a whole number, at least %zu.", name,
                     least);
        return false;
    }
    *ret = (size_t)min_u64(number, most);
    return true;
}

/* Continues the listing that the token names, or starts a new one. */
static bool read_token(struct listing *listing)
{
    struct s3_request *request = listing->request;
    struct s3_token *token = &listing->token;
    const char *text = s3_query(request, "continuation-token");
    if (text == NULL || *text == '\0') {
        if (RAND_bytes(token->listing, sizeof token->listing) != 1) {
            s3_fail_with(request, S3_INTERNAL_ERROR, "The node has no source of random numbers.");
            return false;
        }
    } else if (s3_token_parse(slice_str(text), token)) {
        listing->query.marker = token->key;
    } else {
        s3_fail_with(request, S3_INVALID_ARGUMENT,
                     "The continuation token is not one that a listing has returned.");
        return false;
    }
    listing->query.listing = slice_of(token->listing, sizeof token->listing);
    return true;
}

static struct listing *read_listing(struct s3_request *request, const char *marker_name)
{
    struct listing *listing = s3_alloc(request, sizeof *listing);
    const char *encoding = s3_query(request, "encoding-type");
    *listing =
        (struct listing){.request = request, .url_encoded = encoding != NULL, .with_owner = true};
    if (encoding && strcmp(encoding, "url") != 0) {
        s3_fail_with(request, S3_INVALID_ARGUMENT, "encoding-type must be url.");
        return NULL;
    }
    struct s3_walk_query *query = &listing->query;
    bool valid = read_text(request, "prefix", &query->prefix) &&
                 read_text(request, "delimiter", &query->delimiter) &&
                 read_text(request, marker_name, &query->marker) &&
                 read_limit(request, "max-keys", 0, KEYS_MAX, &query->limit);
    return valid ? listing : NULL;
}

/* ---- documents ---- */

static const char *last_key(const struct s3_page *page)
{
    return page->items[page->count - 1].key;
}

static void write_key(const struct listing *listing, struct s3_xml *xml, const char *name,
                      const char *key)
{
    s3_xml_key(xml, name, slice_str(key), listing->url_encoded);
}

static void write_token(const struct listing *listing, struct s3_xml *xml, const char *name,
                        const struct s3_page *page)
{
    struct s3_token token = listing->token;
    char text[S3_TOKEN_TEXT_SIZE];
    snprintf(token.key, sizeof token.key, "%s", last_key(page));
    s3_token_format(&token, text);
    s3_xml_text(xml, name, text);
}

static bool xml_can_hold(const char *key)
{
    for (const char *at = key; *at; at++)
        if ((uint8_t)*at < ' ' && !strchr("\t\r\n", *at))
            return false;
    return !strstr(key, "\xef\xbf\xbe") && !strstr(key, "\xef\xbf\xbf"); /* U+FFFE, U+FFFF */
}

static void write_head(const struct listing *listing, struct s3_xml *xml, const char *root,
                       const struct s3_page *page)
{
    s3_xml_begin(xml, root);
    s3_xml_text(xml, "Name", listing->request->bucket);
    /* In the first version, the SDKs for Java decode this element, and send it back for the next
     * page. botocore does not decode it. Both are right if only a prefix that needs it is encoded.
     */
    const char *prefix = listing->query.prefix;
    bool encoded = listing->url_encoded && (listing->request->operation != S3_LIST_OBJECTS ||
                                            strpbrk(prefix, "+%") || !xml_can_hold(prefix));
    s3_xml_key(xml, "Prefix", slice_str(prefix), encoded);
    if (*listing->query.delimiter)
        write_key(listing, xml, "Delimiter", listing->query.delimiter);
    s3_xml_number(xml, "MaxKeys", listing->query.limit);
    if (listing->url_encoded)
        s3_xml_text(xml, "EncodingType", "url");
    s3_xml_bool(xml, "IsTruncated", page->truncated);
}

static void write_object(const struct listing *listing, struct s3_xml *xml,
                         const struct s3_listed *object)
{
    bool version = listing->request->operation == S3_LIST_OBJECT_VERSIONS;
    char etag[S3_ETAG_SIZE + 2];
    snprintf(etag, sizeof etag, "\"%s\"", object->info.etag);
    bool is_marker = object->version.is_marker;
    s3_xml_open(xml, is_marker ? "DeleteMarker" : version ? "Version" : "Contents");
    write_key(listing, xml, "Key", object->key);
    if (version) {
        s3_xml_text(xml, "VersionId", s3_version_text(listing->request, &object->version.id));
        s3_xml_bool(xml, "IsLatest", !object->is_noncurrent);
    }
    struct timespec time = object->info.modified;
    s3_xml_time_ms(xml, "LastModified", time.tv_sec,
                   version ? (unsigned)(time.tv_nsec / NS_PER_MS) : 0);
    if (is_marker) {
        s3_write_owner(xml);
        s3_xml_close(xml);
        return;
    }
    s3_xml_text(xml, "ETag", etag);
    s3_xml_number(xml, "Size", object->info.size);
    if (listing->with_owner)
        s3_write_owner(xml);
    s3_xml_text(xml, "StorageClass", "STANDARD");
    if (object->metadata)
        s3_metadata_to_xml(listing->request, object->metadata, xml);
    s3_xml_close(xml);
}

static void reply_items(const struct listing *listing, struct s3_xml *xml,
                        const struct s3_page *page)
{
    for (size_t i = 0; i < page->count; i++)
        if (!page->items[i].is_prefix)
            write_object(listing, xml, &page->items[i]);
    for (size_t i = 0; i < page->count; i++) {
        if (!page->items[i].is_prefix)
            continue;
        s3_xml_open(xml, "CommonPrefixes");
        write_key(listing, xml, "Prefix", page->items[i].key);
        s3_xml_close(xml);
    }
    s3_reply_xml(listing->request, 200, xml);
}

/* Drops trailing items from a truncated page until its last key survives XML unaltered. The client
 * sends that key back as its marker, and an altered one would make the next page skip keys. Fails
 * the request and returns false if no item is left. */
static bool end_at_exact_marker(const struct listing *listing, struct s3_page *page)
{
    while (page->truncated && !listing->url_encoded && !xml_can_hold(last_key(page))) {
        if (--page->count == 0) {
            s3_fail_with(listing->request, S3_INVALID_ARGUMENT,
                         "These keys contain control characters; list with encoding-type=url.");
            return false;
        }
    }
    return true;
}

/* ---- the operations ---- */

static void objects_on_page(void *arg, const struct s3_page *walked)
{
    const struct listing *listing = arg;
    struct s3_page page = *walked;
    struct s3_xml xml;
    if (!end_at_exact_marker(listing, &page))
        return;
    write_head(listing, &xml, "ListBucketResult", &page);
    write_key(listing, &xml, "Marker", listing->query.marker);
    if (page.truncated)
        write_key(listing, &xml, "NextMarker", last_key(&page));
    reply_items(listing, &xml, &page);
}

void s3_list_objects(struct s3_request *request)
{
    struct listing *listing = read_listing(request, "marker");
    if (listing)
        s3_walk(request, &listing->query, objects_on_page, listing);
}

static void objects_v2_on_page(void *arg, const struct s3_page *page)
{
    const struct listing *listing = arg;
    const char *token = s3_query(listing->request, "continuation-token");
    const char *start_after = s3_query(listing->request, "start-after");
    struct s3_xml xml;
    write_head(listing, &xml, "ListBucketResult", page);
    s3_xml_number(&xml, "KeyCount", page->count);
    if (token)
        s3_xml_text(&xml, "ContinuationToken", token);
    if (page->truncated)
        write_token(listing, &xml, "NextContinuationToken", page);
    if (start_after)
        write_key(listing, &xml, "StartAfter", start_after);
    reply_items(listing, &xml, page);
}

void s3_list_objects_v2(struct s3_request *request)
{
    const char *owner = s3_query(request, "fetch-owner");
    if (strcmp(s3_query(request, "list-type"), "2") != 0) {
        s3_fail_with(request, S3_INVALID_ARGUMENT, "list-type must be 2.");
        return;
    }
    if (owner && strcasecmp(owner, "true") != 0 && strcasecmp(owner, "false") != 0) {
        s3_fail_with(request, S3_INVALID_ARGUMENT, "fetch-owner must be true or false.");
        return;
    }
    struct listing *listing = read_listing(request, "start-after");
    if (listing == NULL || !read_token(listing))
        return;
    listing->with_owner = owner && strcasecmp(owner, "true") == 0;
    /* A public listing need not make the objects public, but a key reads whatever it lists. */
    const char *metadata = s3_query(request, "metadata");
    listing->query.with_metadata =
        metadata && strcmp(metadata, "true") == 0 && s3_rights_suffice(request);
    s3_walk(request, &listing->query, objects_v2_on_page, listing);
}

static void versions_on_page(void *arg, const struct s3_page *walked)
{
    const struct listing *listing = arg;
    const char *version = s3_query(listing->request, "version-id-marker");
    struct s3_page page = *walked;
    struct s3_xml xml;
    if (!end_at_exact_marker(listing, &page))
        return;
    write_head(listing, &xml, "ListVersionsResult", &page);
    write_key(listing, &xml, "KeyMarker", listing->query.marker);
    s3_xml_text(&xml, "VersionIdMarker", version ? version : "");
    if (page.truncated) {
        write_key(listing, &xml, "NextKeyMarker", last_key(&page));
        s3_xml_text(&xml, "NextVersionIdMarker",
                    s3_versions_marker(listing->request, &page.items[page.count - 1]));
    }
    reply_items(listing, &xml, &page);
}

void s3_list_object_versions(struct s3_request *request)
{
    const char *version = s3_query(request, "version-id-marker");
    struct listing *listing = read_listing(request, "key-marker");
    if (listing == NULL)
        return;
    bool is_versioned = request->settings.versioning != BUCKET_UNVERSIONED;
    version = version && *version ? version : NULL;
    if (version && *listing->query.marker == '\0')
        s3_fail_with(request, S3_INVALID_ARGUMENT, "version-id-marker needs a key-marker.");
    else if (is_versioned)
        s3_walk_versions(request, &listing->query, version, versions_on_page, listing);
    else if (version && strcmp(version, "null") != 0)
        s3_fail_with(request, S3_INVALID_ARGUMENT,
                     "Without versioning, version-id-marker can only be null.");
    else
        s3_walk(request, &listing->query, versions_on_page, listing);
}

static void buckets_on_page(void *arg, const struct s3_page *page)
{
    const struct listing *listing = arg;
    struct s3_xml xml;
    s3_xml_begin(&xml, "ListAllMyBucketsResult");
    s3_write_owner(&xml);
    s3_xml_open(&xml, "Buckets");
    for (size_t i = 0; i < page->count; i++) {
        s3_xml_open(&xml, "Bucket");
        s3_xml_text(&xml, "Name", page->items[i].key);
        s3_xml_time(&xml, "CreationDate", page->items[i].info.modified.tv_sec);
        s3_xml_close(&xml);
    }
    s3_xml_close(&xml);
    if (page->truncated)
        write_token(listing, &xml, "ContinuationToken", page);
    if (*listing->query.prefix)
        s3_xml_text(&xml, "Prefix", listing->query.prefix);
    s3_reply_xml(listing->request, 200, &xml);
}

void s3_list_buckets(struct s3_request *request)
{
    struct listing *listing = s3_alloc(request, sizeof *listing);
    *listing = (struct listing){.request = request, .query = {.delimiter = "", .marker = ""}};
    if (read_text(request, "prefix", &listing->query.prefix) &&
        read_limit(request, "max-buckets", 1, BUCKETS_MAX, &listing->query.limit) &&
        read_token(listing))
        s3_walk(request, &listing->query, buckets_on_page, listing);
}
