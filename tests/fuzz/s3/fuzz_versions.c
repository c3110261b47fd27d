/* Version lists, stamps, labels, IDs and list names, and the texts of object lock. Every list that
 * decodes is also planned on, and must keep its locked versions. */
#include "pieces.h"

#include "base/utf8.h"
#include "fs/core/store/xattr_list.h"
#include "s3/name_validation.h"
#include "s3/versions/object_lock_parser.h"
#include "vfs/versions/list.h"

#include <stdlib.h>

static size_t count_held(const struct version_list *list)
{
    size_t count = 0;
    for (size_t i = 0; i < list->count; i++)
        count += list->entries[i].state == ENTRY_STORED && !list->entries[i].version.is_marker &&
                 list->entries[i].version.lock.legal_hold;
    return count;
}

static void take_list(struct slice bytes, enum versions_action action)
{
    struct version_list list;
    struct buf encoded = {0};
    struct plan plan;
    if (version_list_decode(bytes, &list) && list.count > 0) {
        version_list_encode(&list, &encoded);
        assert(slice_equal(buf_slice(&encoded), bytes));
        const struct object_version *some = &list.entries[bytes.size % list.count].version;
        struct visible_file file = {.kind = bytes.size % 3 == 0 ? VISIBLE_NONE : VISIBLE_FILE,
                                    .version.sequence = 1};
        struct versions_change change = {.action = action, .version.id = some->id};
        struct plan_input input = {.change = &change, .fresh.sequence = 2, .has_file = true};
        version_list_resolve(&list, bytes.size % 2 == 0);
        size_t held = count_held(&list);
        version_plan_make(&list, &file, &input, &plan);
        version_list_resolve(&list, true);
        assert(count_held(&list) >= held);
    }
    version_list_free(&list);
    buf_free(&encoded);
}

static void take_text(char *text)
{
    struct version_id id;
    struct version_lock lock;
    char formatted[S3_LOCK_DATE_SIZE];
    if (version_id_parse(text, &id)) {
        version_id_format(&id, formatted);
        assert(strcmp(formatted, text) == 0);
    }
    if (s3_retention_parse("COMPLIANCE", text, &lock))
        s3_lock_date_format(lock.until_ms, formatted);
    char *name = base_string(slice_str(text));
    bool is_key = text[0] != '\0' && utf8_is_valid(slice_str(text));
    if (is_key)
        annex_list_name_encode(name);
    assert(!is_key || !utf8_is_valid(slice_str(name)));
    annex_list_name_decode(name);
    assert(!is_key || strcmp(name, text) == 0);
    free(name);
}

/* A second label never weakens the lock of the first. */
static void take_label(struct slice bytes)
{
    struct object_version version = {.lock = {RETENTION_COMPLIANCE, 1000, false}};
    struct buf label = {0};
    struct blob *one = NULL;
    struct blob *both = NULL;
    version_label_encode(&version, &label);
    xattr_set(slice_str(""), slice_str(XATTR_LABEL "a"), buf_slice(&label), 0, &one);
    if (xattr_set(blob_slice(one), slice_str(XATTR_LABEL "b"), bytes, 0, &both) == 0)
        version_labels_apply(blob_slice(both), &version);
    assert(version.lock.mode == RETENTION_COMPLIANCE && version.lock.until_ms >= 1000);
    blob_unref(&both);
    blob_unref(&one);
    buf_free(&label);
}

void fuzz_one(struct slice bytes)
{
    struct version_stamp stamp;
    struct bucket_settings settings = {0};
    char *text = base_string(bytes);
    struct s3_element *document = s3_xml_parse(bytes);
    for (enum versions_action action = VERSIONS_PUT; action <= VERSIONS_RETAIN; action++)
        take_list(bytes, action);
    version_stamp_decode(bytes, &stamp);
    take_label(bytes);
    take_text(text);
    if (document && s3_lock_configuration_parse(document, &settings) == S3_OK)
        assert(s3_default_retention_end(&settings, 0) > 0);
    free(document);
    free(text);
}

void fuzz_example(struct prng *prng, struct buf *out)
{
    static const char *const texts[] = {
        "2030-01-02T03:04:05.678901+01:00", "0123456789abcdef0123456789abcdef",
        "a/\xc3\xbc\xe2\x82\xac\xf0\x9f\x99\x82",
        "<ObjectLockConfiguration><ObjectLockEnabled>Enabled</ObjectLockEnabled><Rule>"
        "<DefaultRetention><Mode>GOVERNANCE</Mode><Days>30</Days></DefaultRetention></Rule>"
        "</ObjectLockConfiguration>"};
    struct list_entry entries[4];
    struct version_list list = {entries, prng_below(prng, ARRAY_COUNT(entries) + 1),
                                .intent.kind = INTENT_SHOWS};
    for (size_t i = 0; i < list.count; i++)
        entries[i] = (struct list_entry){{.id.bytes[0] = (uint8_t)i,
                                          .is_marker = prng_below(prng, 4) == 0,
                                          .order = i + 1,
                                          .lock.legal_hold = prng_below(prng, 2) == 0,
                                          .identity.sequence = i + 3,
                                          .place = i == 2 ? "inner/" : ""},
                                         (enum entry_state)prng_below(prng, ENTRY_TRASH + 1)};
    const char *text = texts[prng_below(prng, ARRAY_COUNT(texts))];
    if (list.count > 0)
        version_list_encode(&list, out);
    else
        buf_append(out, text, strlen(text));
}
