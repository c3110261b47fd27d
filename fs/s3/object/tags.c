/* Converts tags between XML, the x-amz-tagging header and their stored form (see tags.h). */
#include "s3/object/tags.h"
#include "http/percent_encoding.h"
#include "s3/name_validation.h"

#include "base/arena.h"
#include "base/utf8.h"

enum { KEY_CHARACTERS_MAX = 128, VALUE_CHARACTERS_MAX = 256 };

struct tag {
    struct slice key, value;
};

struct tag_set {
    struct tag tags[S3_TAGS_MAX]; /* sorted by key */
    size_t count, count_max;
    struct arena arena;
    const char *why; /* the error message; NULL while the set is valid */
};

static bool is_text(struct slice text, size_t characters_max)
{
    size_t characters = 0;
    for (size_t i = 0; i < text.size; i++) {
        /* XML cannot hold control characters, U+FFFE and U+FFFF. */
        if (text.data[i] < ' ' || (i >= 2 && text.data[i - 2] == 0xef && text.data[i - 1] == 0xbf &&
                                   text.data[i] >= 0xbe))
            return false;
        characters += !utf8_is_continuation(text.data[i]);
    }
    return characters <= characters_max && utf8_is_valid(text);
}

static void add_tag(struct tag_set *set, struct slice key, struct slice value)
{
    size_t at = 0;
    while (at < set->count && slice_compare(set->tags[at].key, key) < 0)
        at++;
    if (set->count >= set->count_max)
        set->why = "An object can have 10 tags, and a bucket 50.";
    else if (key.size == 0 || !is_text(key, KEY_CHARACTERS_MAX))
        set->why = "The key of a tag must be text of 1 to 128 characters.";
    else if (!is_text(value, VALUE_CHARACTERS_MAX))
        set->why = "The value of a tag must be text of at most 256 characters.";
    else if (at < set->count && slice_equal(set->tags[at].key, key))
        set->why = "Two tags have the same key.";
    if (set->why)
        return;
    memmove(&set->tags[at + 1], &set->tags[at], (set->count++ - at) * sizeof *set->tags);
    set->tags[at] = (struct tag){key, value};
}

static struct slice unescape(struct tag_set *set, struct slice text)
{
    struct buf decoded = {0};
    if (!escape_decode(text, ' ', &decoded))
        set->why = "The tags have a malformed percent escape.";
    struct slice copy = arena_copy(&set->arena, buf_slice(&decoded));
    buf_free(&decoded);
    return copy;
}

/* Takes the text before the next `separator` off `*rest`, together with the separator. */
static struct slice take_until(struct slice *rest, char separator)
{
    size_t size = 0;
    while (size < rest->size && rest->data[size] != (uint8_t)separator)
        size++;
    struct slice taken = slice_of(rest->data, size);
    size_t skipped = min_size(size + 1, rest->size);
    *rest = slice_of(rest->data + skipped, rest->size - skipped);
    return taken;
}

static void parse(struct tag_set *set, struct slice text)
{
    while (text.size > 0 && set->why == NULL) {
        struct slice pair = take_until(&text, '&');
        if (pair.size == 0)
            continue;
        struct slice key = unescape(set, take_until(&pair, '='));
        add_tag(set, key, unescape(set, pair));
    }
}

static enum s3_error store(struct tag_set *set, struct buf *ret_stored, const char **ret_why)
{
    for (size_t i = 0; set->why == NULL && i < set->count; i++) {
        buf_append(ret_stored, "&", i > 0);
        s3_url_encode(set->tags[i].key, false, ret_stored);
        buf_append(ret_stored, "=", 1);
        s3_url_encode(set->tags[i].value, false, ret_stored);
    }
    arena_free(&set->arena);
    *ret_why = set->why;
    return set->why ? S3_INVALID_TAG : S3_OK;
}

enum s3_error s3_tags_from_xml(const struct s3_element *tagging, size_t count_max,
                               struct buf *ret_stored, const char **ret_why)
{
    struct tag_set set = {.count_max = min_size(count_max, S3_TAGS_MAX)};
    const struct s3_element *list = s3_xml_child(tagging, "TagSet");
    *ret_why =
        "The document must be a Tagging with a TagSet, and each Tag needs a Key and a Value.";
    if (list == NULL)
        return S3_MALFORMED_XML;
    for (const struct s3_element *tag = list->child; tag && set.why == NULL; tag = tag->next) {
        const char *key = s3_xml_child_text(tag, "Key"), *value = s3_xml_child_text(tag, "Value");
        if (key == NULL || value == NULL)
            return S3_MALFORMED_XML;
        add_tag(&set, slice_str(key), slice_str(value));
    }
    return store(&set, ret_stored, ret_why);
}

enum s3_error s3_tags_from_header(struct slice header, struct buf *ret_stored, const char **ret_why)
{
    struct tag_set set = {.count_max = S3_OBJECT_TAGS_MAX};
    parse(&set, header);
    return store(&set, ret_stored, ret_why);
}

static void write_text(struct s3_xml *xml, const char *name, struct slice text)
{
    s3_xml_open(xml, name);
    s3_xml_content(xml, text);
    s3_xml_close(xml);
}

void s3_tags_to_xml(struct slice stored, struct s3_xml *xml)
{
    struct tag_set set = {.count_max = S3_TAGS_MAX};
    parse(&set, stored);
    s3_xml_open(xml, "TagSet");
    for (size_t i = 0; set.why == NULL && i < set.count; i++) {
        s3_xml_open(xml, "Tag");
        write_text(xml, "Key", set.tags[i].key);
        write_text(xml, "Value", set.tags[i].value);
        s3_xml_close(xml);
    }
    s3_xml_close(xml);
    arena_free(&set.arena);
}

size_t s3_tags_count(struct slice stored)
{
    struct tag_set set = {.count_max = S3_TAGS_MAX};
    parse(&set, stored);
    arena_free(&set.arena);
    return set.why ? 0 : set.count;
}

bool s3_tags_include(struct slice stored, struct slice wanted)
{
    if (wanted.size == 0)
        return true;
    struct tag_set own = {.count_max = S3_TAGS_MAX}, needed = {.count_max = S3_TAGS_MAX};
    size_t found = 0;
    parse(&own, stored);
    parse(&needed, wanted);
    for (size_t i = 0; own.why == NULL && i < own.count && found < needed.count; i++)
        found += slice_equal(own.tags[i].key, needed.tags[found].key) &&
                 slice_equal(own.tags[i].value, needed.tags[found].value);
    arena_free(&own.arena);
    arena_free(&needed.arena);
    return needed.why == NULL && found == needed.count;
}
