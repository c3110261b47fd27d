/* Encodes and decodes labels; see archive_label.h. Unknown keys are ignored, so that later versions
 * can add some. */
#include "backup/format/archive_label.h"

#include "base/hash.h"

#include <jansson.h>
#include <stdlib.h>

#define LABEL_PREFIX    "toystore-backup "
#define SETTINGS_PREFIX "toystore-settings "
#define HASH_KEY        "hash"

bool chain_link_follows(const struct chain_link *link, uint64_t id)
{
    for (size_t i = 0; i < link->follows_count; i++)
        if (link->follows[i] == id)
            return true;
    return false;
}

void chain_link_allow(struct chain_link *link, uint64_t id)
{
    if (chain_link_follows(link, id))
        return;
    if (link->follows_count == FOLLOWS_MAX)
        memmove(&link->follows[1], &link->follows[2],
                (--link->follows_count - 1) * sizeof link->follows[0]);
    link->follows[link->follows_count++] = id;
}

bool directory_settings_are_empty(const struct directory_settings *settings)
{
    static const uint8_t inherited[CLASS_SETTINGS] = {CLASS_INHERITED};
    return settings->quota_bytes == 0 && memcmp(settings->class, inherited, CLASS_SETTINGS) == 0;
}

/* ---- JSON ---- */

/* Appends `prefix` and the compact text of `json` to `out`, and releases `json`. */
static void dump(struct buf *out, const char *prefix, json_t *json)
{
    char *text = json_dumps(json, JSON_COMPACT);
    assert(text != NULL);
    buf_append(out, prefix, strlen(prefix));
    buf_append(out, text, strlen(text));
    free(text);
    json_decref(json);
}

/* Parses the JSON after `prefix` into *ret (NULL: invalid). False if `text` lacks the prefix. */
static bool load(struct slice text, const char *prefix, json_t **ret)
{
    size_t size = strlen(prefix);
    *ret = NULL;
    if (text.size <= size || memcmp(text.data, prefix, size) != 0)
        return false;
    /* Jansson ignores a NUL behind a number, so it would accept a zeroed last digit. */
    if (memchr(text.data, 0, text.size) == NULL)
        *ret = json_loadb((const char *)text.data + size, text.size - size, 0, NULL);
    return true;
}

/* Returns the hash of the compact text of the object `json`, as a new non-negative integer. */
static json_t *hash_of(const json_t *json)
{
    char *text = json_dumps(json, JSON_COMPACT);
    assert(text != NULL);
    uint64_t hash = hash64_seeded(slice_str(text), 0);
    free(text);
    return json_integer((json_int_t)(hash >> 1));
}

/* Removes the hash from a label, and returns false if it is wrong. Older releases wrote none. */
static bool take_hash(json_t *json)
{
    json_t *stored = json_incref(json_object_get(json, HASH_KEY));
    if (stored == NULL)
        return true;
    json_object_del(json, HASH_KEY);
    json_t *computed = hash_of(json);
    bool matches = json_equal(stored, computed);
    json_decref(stored);
    json_decref(computed);
    return matches;
}

static json_t *link_json(const struct chain_link *link)
{
    json_t *follows = json_array();
    for (size_t i = 0; i < link->follows_count; i++)
        json_array_append_new(follows, json_integer((json_int_t)link->follows[i]));
    return json_pack("{s:I, s:I, s:I, s:o}", "chain", (json_int_t)link->chain, "number",
                     (json_int_t)link->number, "id", (json_int_t)link->id, "follows", follows);
}

static bool link_of(json_t *json, struct chain_link *ret)
{
    json_int_t chain, number, id;
    json_t *follows;
    if (json_unpack(json, "{s:I, s:I, s:I, s:o}", "chain", &chain, "number", &number, "id", &id,
                    "follows", &follows) != 0 ||
        json_array_size(follows) == 0 || json_array_size(follows) > FOLLOWS_MAX)
        return false;
    *ret = (struct chain_link){
        .chain = (uint64_t)chain, .number = (uint64_t)number, .id = (uint64_t)id};
    for (size_t i = 0; i < json_array_size(follows); i++) {
        if (!json_is_integer(json_array_get(follows, i)))
            return false;
        chain_link_allow(ret, (uint64_t)json_integer_value(json_array_get(follows, i)));
    }
    return true;
}

static json_t *settings_json(const struct directory_settings *settings)
{
    json_t *json = json_object();
    if (settings->quota_bytes != 0)
        json_object_set_new(json, "quota_bytes", json_integer((json_int_t)settings->quota_bytes));
    if (settings->quota_files != 0)
        json_object_set_new(json, "quota_files", json_integer((json_int_t)settings->quota_files));
    for (size_t i = 0; i < CLASS_SETTINGS; i++)
        if (settings->class[i] != CLASS_INHERITED)
            json_object_set_new(json, class_words[i][0],
                                json_string(class_words[i][settings->class[i]]));
    return json;
}

static bool settings_of(json_t *json, struct directory_settings *ret)
{
    json_int_t bytes = 0, files = 0;
    if (json_unpack(json, "{s?I, s?I}", "quota_bytes", &bytes, "quota_files", &files) != 0)
        return false;
    *ret =
        (struct directory_settings){.quota_bytes = (uint64_t)bytes, .quota_files = (uint64_t)files};
    for (enum class_setting i = 0; i < CLASS_SETTINGS; i++) {
        const json_t *word = json_object_get(json, class_words[i][0]);
        ret->class[i] = class_value_of(i, json_string_value(word));
        if (word && ret->class[i] == CLASS_INHERITED)
            return false;
    }
    return true;
}

/* Decodes the permissions of the source's parents from `json`, or NULL. False if malformed. */
static bool barriers_of(json_t *json, struct label *ret)
{
    ret->has_barriers = json != NULL;
    return json == NULL || (barriers_decode(json_array_get(json, 0), &ret->barriers_above) &&
                            barriers_decode(json_array_get(json, 1), &ret->barriers_within));
}

/* ---- text ---- */

void chain_link_encode(struct buf *out, const struct chain_link *link)
{
    dump(out, "", link_json(link));
}

bool chain_link_decode(struct slice text, struct chain_link *ret)
{
    json_t *json;
    bool valid = load(text, "", &json) && link_of(json, ret);
    json_decref(json);
    return valid;
}

void label_encode(struct buf *out, const struct label *label)
{
    json_t *json =
        json_pack("{s:b, s:b}", "whole_store", label->whole_store, "checksum", label->has_checksum);
    if (label->link.chain != 0)
        json_object_set_new(json, "link", link_json(&label->link));
    if (label->written_us != 0)
        json_object_set_new(json, "written_us", json_integer(label->written_us));
    if (label->has_settings)
        json_object_set_new(json, "settings", settings_json(&label->top));
    if (label->has_barriers)
        json_object_set_new(json, "barriers",
                            json_pack("[o,o]", barriers_encode(&label->barriers_above),
                                      barriers_encode(&label->barriers_within)));
    json_object_set_new(json, HASH_KEY, hash_of(json));
    dump(out, LABEL_PREFIX, json);
}

void label_decode(struct slice comment, struct label *ret)
{
    json_t *json, *link = NULL, *settings = NULL;
    int whole_store = 0, has_checksum = 0;
    if (!load(comment, LABEL_PREFIX, &json))
        return;
    *ret = (struct label){.state = LABEL_VALID};
    if (json_unpack(json, "{s:b, s?b, s?o, s?o}", "whole_store", &whole_store, "checksum",
                    &has_checksum, "link", &link, "settings", &settings) != 0 ||
        !barriers_of(json_object_get(json, "barriers"), ret) ||
        (link && !link_of(link, &ret->link)) || (settings && !settings_of(settings, &ret->top))) {
        *ret = (struct label){.state = LABEL_MALFORMED};
    } else {
        ret->written_us = json_integer_value(json_object_get(json, "written_us"));
        ret->has_wrong_hash = !take_hash(json);
        ret->whole_store = whole_store;
        ret->has_checksum = has_checksum;
        ret->has_settings = settings != NULL;
    }
    json_decref(json);
}

void directory_settings_encode(struct buf *out, const struct directory_settings *settings)
{
    dump(out, SETTINGS_PREFIX, settings_json(settings));
}

void directory_settings_encode_unreadable(struct buf *out)
{
    dump(out, SETTINGS_PREFIX, json_array());
}

bool directory_settings_decode(struct slice comment, struct directory_settings *ret)
{
    json_t *json;
    *ret = (struct directory_settings){0};
    bool valid = !load(comment, SETTINGS_PREFIX, &json) || settings_of(json, ret);
    json_decref(json);
    return valid;
}
