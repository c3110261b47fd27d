/* Reads and writes the XML document of lifecycle rules; see rules.h. */
#include "s3/lifecycle/rules.h"

#include "base/hash.h"
#include "s3/name_validation.h"
#include "s3/object/tags.h"
#include "s3/xml_schema.h"

#include <inttypes.h>
#include <stdio.h>
#include <stdlib.h>

enum { ID_SIZE_MAX = 255, GENERATED_ID_SIZE = 32 };

/* Keeps the first error, so that the steps need not check each other's. */
struct parser {
    struct lifecycle *lifecycle;
    struct lifecycle_rule *rule;
    struct buf tags; /* the current rule's tags, encoded like the header x-amz-tagging */
    bool limits_size;
    enum s3_error error;
    const char *why;
};

static void refuse(struct parser *parser, enum s3_error error, const char *why)
{
    if (parser->error != S3_OK)
        return;
    parser->error = error;
    parser->why = why;
}

static bool is(const struct s3_element *element, const char *name)
{
    return strcmp(element->name, name) == 0;
}

/* Parses the child element `name` as a number. Returns false if it is missing or malformed. */
static bool read_number(struct parser *parser, const struct s3_element *parent, const char *name,
                        uint64_t *ret)
{
    const char *text = s3_xml_child_text(parent, name);
    if (text == NULL)
        return false;
    size_t digits = strspn(text, "0123456789");
    if (digits == 0 || digits > 18 || text[digits] != '\0') {
        refuse(parser, S3_INVALID_ARGUMENT, "Days, sizes and counts must be whole numbers.");
        return false;
    }
    *ret = strtoull(text, NULL, 10);
    return true;
}

/* Returns the number of days or versions in the child element `name`, or 0 if it is missing. */
static uint32_t read_count(struct parser *parser, const struct s3_element *parent, const char *name)
{
    uint64_t number = 0;
    if (read_number(parser, parent, name, &number) && (number == 0 || number > INT32_MAX))
        refuse(parser, S3_INVALID_ARGUMENT,
               "A number of days or versions must be from 1 to 2147483647.");
    return (uint32_t)number;
}

/* ---- filters ---- */

static void read_prefix(struct parser *parser, const struct s3_element *parent)
{
    const char *prefix = s3_xml_child_text(parent, "Prefix"), *known = parser->rule->prefix;
    if (prefix == NULL)
        return;
    if (strlen(prefix) > S3_KEY_MAX)
        refuse(parser, S3_INVALID_ARGUMENT, "A prefix can have 1024 bytes.");
    else if (strncmp(prefix, known, min_size(strlen(prefix), strlen(known))) != 0)
        refuse(parser, S3_INVALID_ARGUMENT, "A rule has two prefixes that exclude each other.");
    else if (strlen(prefix) > strlen(known))
        parser->rule->prefix = prefix;
}

static void read_tag(struct parser *parser, const struct s3_element *tag)
{
    const char *key = s3_xml_child_text(tag, "Key"), *value = s3_xml_child_text(tag, "Value");
    s3_url_encode(slice_str(key ? key : ""), false, &parser->tags);
    buf_append(&parser->tags, "=", 1);
    s3_url_encode(slice_str(value ? value : ""), false, &parser->tags);
    buf_append(&parser->tags, "&", 1);
}

/* Adds the prefix, tags and size limits of a <Filter> or <And> to the rule. All must match. */
static void read_conditions(struct parser *parser, const struct s3_element *parent)
{
    struct lifecycle_rule *rule = parser->rule;
    uint64_t size;
    read_prefix(parser, parent);
    for (const struct s3_element *child = parent->child; child; child = child->next)
        if (is(child, "Tag"))
            read_tag(parser, child);
    if (read_number(parser, parent, "ObjectSizeGreaterThan", &size)) {
        rule->size_least = max_u64(rule->size_least, size + 1);
        parser->limits_size = true;
    }
    if (read_number(parser, parent, "ObjectSizeLessThan", &size)) {
        rule->size_least = max_u64(rule->size_least, size == 0);
        rule->size_most = min_u64(rule->size_most, size - (size > 0));
        parser->limits_size = true;
    }
}

static void read_filter(struct parser *parser, const struct s3_element *element)
{
    const struct s3_element *filter = s3_xml_child(element, "Filter");
    const struct s3_element *all = s3_xml_child(filter, "And");
    struct buf stored = {0};
    const char *why;
    parser->tags.size = 0;
    parser->limits_size = false;
    read_prefix(parser, element);
    if (filter)
        read_conditions(parser, filter);
    if (all)
        read_conditions(parser, all);
    if (s3_tags_from_header(buf_slice(&parser->tags), &stored, &why) != S3_OK)
        refuse(parser, S3_INVALID_ARGUMENT, why);
    if (parser->rule->size_least > parser->rule->size_most)
        refuse(parser, S3_INVALID_ARGUMENT, "No object has a size within the limits of a rule.");
    parser->rule->tags = arena_copy(&parser->lifecycle->arena, buf_slice(&stored));
    buf_free(&stored);
}

/* ---- actions ---- */

static void read_expiration(struct parser *parser, const struct s3_element *expiration)
{
    struct lifecycle_rule *rule = parser->rule;
    const char *date = s3_xml_child_text(expiration, "Date");
    const char *marker = s3_xml_child_text(expiration, "ExpiredObjectDeleteMarker");
    rule->days = read_count(parser, expiration, "Days");
    rule->drops_lone_markers = marker && strcmp(marker, "true") == 0;
    if (marker && !rule->drops_lone_markers && strcmp(marker, "false") != 0)
        refuse(parser, S3_MALFORMED_XML, "ExpiredObjectDeleteMarker must be true or false.");
    if (date && (!s3_time_parse(slice_str(date), &rule->date_s) || rule->date_s <= 0 ||
                 rule->date_s % LIFECYCLE_DAY_S != 0))
        refuse(parser, S3_INVALID_ARGUMENT,
               "A Date must be a midnight UTC, such as 2030-01-01T00:00:00Z.");
    if (expiration->child == NULL ||
        (rule->days != 0) + (date != NULL) + rule->drops_lone_markers > 1)
        refuse(parser, S3_MALFORMED_XML,
               "An Expiration has one of Days, Date and ExpiredObjectDeleteMarker.");
}

static void read_actions(struct parser *parser, const struct s3_element *element)
{
    struct lifecycle_rule *rule = parser->rule;
    const struct s3_element *expiration = s3_xml_child(element, "Expiration");
    const struct s3_element *noncurrent = s3_xml_child(element, "NoncurrentVersionExpiration");
    const struct s3_element *upload = s3_xml_child(element, "AbortIncompleteMultipartUpload");
    if (expiration)
        read_expiration(parser, expiration);
    if (noncurrent) {
        rule->noncurrent_days = read_count(parser, noncurrent, "NoncurrentDays");
        rule->noncurrent_kept = read_count(parser, noncurrent, "NewerNoncurrentVersions");
    }
    if (upload)
        rule->upload_days = read_count(parser, upload, "DaysAfterInitiation");
    if ((noncurrent && noncurrent->child == NULL) || (upload && upload->child == NULL))
        refuse(parser, S3_MALFORMED_XML, "An action of a rule lacks its number of days.");
    if (expiration == NULL && noncurrent == NULL && upload == NULL)
        refuse(parser, S3_INVALID_REQUEST, "A rule needs at least one action.");
    if ((upload || rule->drops_lone_markers) && (rule->tags.size > 0 || parser->limits_size))
        refuse(parser, S3_INVALID_REQUEST,
               "A rule for unfinished uploads or delete markers cannot filter by tag or size.");
}

/* ---- rules ---- */

static void read_rule(struct parser *parser, const struct s3_element *element)
{
    struct lifecycle *lifecycle = parser->lifecycle;
    const char *id = s3_xml_child_text(element, "ID"),
               *status = s3_xml_child_text(element, "Status");
    parser->rule = &lifecycle->rules[lifecycle->count++];
    *parser->rule = (struct lifecycle_rule){.id = id && *id ? id : NULL,
                                            .enabled = status && strcmp(status, "Enabled") == 0,
                                            .prefix = "",
                                            .size_most = UINT64_MAX,
                                            .date_s = LIFECYCLE_NEVER};
    if (!parser->rule->enabled && (status == NULL || strcmp(status, "Disabled") != 0))
        refuse(parser, S3_MALFORMED_XML, "The Status of a rule must be Enabled or Disabled.");
    if (id && strlen(id) > ID_SIZE_MAX)
        refuse(parser, S3_INVALID_ARGUMENT, "The ID of a rule can have 255 bytes.");
    for (const struct lifecycle_rule *other = lifecycle->rules; other < parser->rule; other++)
        if (id && other->id && strcmp(id, other->id) == 0)
            refuse(parser, S3_INVALID_ARGUMENT, "Two rules have the same ID.");
    read_filter(parser, element);
    read_actions(parser, element);
}

enum s3_error lifecycle_parse(struct slice text, struct lifecycle *ret, const char **ret_why)
{
    struct parser parser = {.lifecycle = ret};
    size_t count = 0;
    struct s3_xml_refusal refusal;
    *ret = (struct lifecycle){.document = s3_xml_read(S3_PUT_BUCKET_LIFECYCLE, text, &refusal)};
    const struct s3_element *root = ret->document;
    if (root == NULL) {
        struct slice why = slice_of(refusal.why, strlen(refusal.why) + 1);
        *ret_why = (const char *)arena_copy(&ret->arena, why).data;
        return refusal.error;
    }
    for (const struct s3_element *child = root->child; child; child = child->next)
        count += is(child, "Rule");
    if (count == 0 || count > LIFECYCLE_RULES_MAX)
        refuse(&parser, S3_MALFORMED_XML, "A LifecycleConfiguration has 1 to 1000 rules.");
    else
        ret->rules = arena_alloc(&ret->arena, count * sizeof *ret->rules);
    for (const struct s3_element *child = root->child; child && parser.error == S3_OK;
         child = child->next)
        if (is(child, "Rule"))
            read_rule(&parser, child);
    buf_free(&parser.tags);
    if (parser.error != S3_OK)
        ret->count = 0;
    *ret_why = parser.why;
    return parser.error;
}

void lifecycle_free(struct lifecycle *lifecycle)
{
    free(lifecycle->document);
    arena_free(&lifecycle->arena);
    *lifecycle = (struct lifecycle){0};
}

/* ---- writing ---- */

/* Writes a checked element with all that is below it. */
static void write_element(const struct s3_element *top, struct s3_xml *xml)
{
    const struct s3_element *open[S3_XML_DEPTH_MAX], *element = top;
    size_t depth = 0;
    for (;;) {
        s3_xml_open(xml, element->name);
        s3_xml_content(xml, slice_str(element->text));
        if (element->child) {
            open[depth++] = element;
            element = element->child;
            continue;
        }
        s3_xml_close(xml);
        for (; depth > 0 && element->next == NULL; element = open[--depth])
            s3_xml_close(xml);
        if (depth == 0)
            return;
        element = element->next;
    }
}

/* Returns the seed of generated rule IDs. It hashes the given IDs, so none of them is generated. */
static uint64_t seed_of_ids(const struct lifecycle *lifecycle)
{
    uint64_t seed = 0;
    for (size_t i = 0; i < lifecycle->count; i++)
        if (lifecycle->rules[i].id)
            seed = hash64_seeded(slice_str(lifecycle->rules[i].id), seed);
    return seed;
}

void lifecycle_write(const struct lifecycle *lifecycle, bool paused, struct s3_xml *xml)
{
    uint64_t seed = seed_of_ids(lifecycle);
    size_t number = 0;
    s3_xml_begin(xml, "LifecycleConfiguration");
    for (const struct s3_element *each = lifecycle->document->child; each; each = each->next) {
        if (!is(each, "Rule"))
            continue;
        const struct lifecycle_rule *rule = &lifecycle->rules[number++];
        char id[GENERATED_ID_SIZE];
        snprintf(id, sizeof id, "%016" PRIx64, hash64_seeded(slice_str("rule"), seed + number));
        s3_xml_open(xml, "Rule");
        s3_xml_text(xml, "ID", rule->id ? rule->id : id);
        s3_xml_text(xml, "Status", rule->enabled && !paused ? "Enabled" : "Disabled");
        for (const struct s3_element *part = each->child; part; part = part->next)
            if (!is(part, "ID") && !is(part, "Status"))
                write_element(part, xml);
        s3_xml_close(xml);
    }
}
