/* Checks the fields of a POST upload against its signed policy; see form_policy.h. */
#include "s3/bucket/form_policy.h"

#include "http/headers.h"

#include <jansson.h>
#include <stdio.h>
#include <stdlib.h>
#include <strings.h>

struct check {
    const struct s3_field *fields;
    size_t count;
    bool *mentioned; /* for each form field: true if a condition names it */
    struct s3_form_verdict verdict;
};

static bool refuse(struct check *check, enum s3_error error, const char *why, const char *name)
{
    check->verdict.error = error;
    snprintf(check->verdict.why, sizeof check->verdict.why, "%s%.64s.", why, name);
    return false;
}

static bool refuse_condition(struct check *check)
{
    return refuse(check, S3_INVALID_POLICY_DOCUMENT,
                  "A condition must be {NAME: VALUE}, or a list of three that starts with eq, "
                  "starts-with or content-length-range",
                  "");
}

/* Returns true if every media type in the comma-separated `list` starts with `prefix`. Checking the
 * first is not enough, because a browser uses the last. */
static bool each_starts_with(const char *list, const char *prefix)
{
    for (;;) {
        if (strncmp(list, prefix, strlen(prefix)) != 0)
            return false;
        list = strchr(list, ',');
        if (list == NULL)
            return true;
        list += 1 + strspn(list + 1, " \t");
    }
}

/* Checks that the form field `name` equals `wanted`, or starts with it if `is_prefix`, and marks
 * the field as mentioned by the policy. Otherwise records the refusal and returns false. A missing
 * field counts as empty. */
static bool check_field(struct check *check, const char *name, const json_t *wanted, bool is_prefix)
{
    const char *value = "", *text = json_string_value(wanted);
    if (text == NULL)
        return refuse_condition(check);
    for (size_t i = 0; i < check->count; i++) {
        if (strcasecmp(check->fields[i].name, name) == 0) {
            value = check->fields[i].value;
            check->mentioned[i] = true;
        }
    }
    bool holds = !is_prefix                              ? strcmp(value, text) == 0
                 : strcasecmp(name, "content-type") == 0 ? each_starts_with(value, text)
                                                         : strncmp(value, text, strlen(text)) == 0;
    return holds ||
           refuse(check, S3_ACCESS_DENIED, "The policy does not allow this value of ", name);
}

static bool read_size(const json_t *value, uint64_t *ret)
{
    if (json_is_string(value))
        return number_read(slice_str(json_string_value(value)), ret);
    *ret = (uint64_t)json_integer_value(value);
    return json_is_integer(value) && json_integer_value(value) >= 0;
}

static bool check_list(struct check *check, const json_t *list)
{
    const char *test = json_string_value(json_array_get(list, 0));
    const json_t *first = json_array_get(list, 1), *second = json_array_get(list, 2);
    uint64_t least, most;
    if (test == NULL || json_array_size(list) != 3)
        return refuse_condition(check);
    if (strcasecmp(test, "content-length-range") == 0) {
        if (!read_size(first, &least) || !read_size(second, &most))
            return refuse_condition(check);
        check->verdict.size_min = max_u64(check->verdict.size_min, least);
        check->verdict.size_max = min_u64(check->verdict.size_max, most);
        return true;
    }
    const char *name = json_string_value(first);
    bool is_prefix = strcasecmp(test, "starts-with") == 0;
    if (name == NULL || name[0] != '$' || (!is_prefix && strcasecmp(test, "eq") != 0))
        return refuse_condition(check);
    return check_field(check, name + 1, second, is_prefix);
}

static bool check_condition(struct check *check, json_t *condition)
{
    if (json_object_size(condition) != 1)
        return check_list(check, condition);
    void *member = json_object_iter(condition);
    return check_field(check, json_object_iter_key(member), json_object_iter_value(member), false);
}

/* A checksum needs none: it can only make the upload fail. */
static bool needs_condition(const char *name)
{
    return strcmp(name, "policy") != 0 && strcmp(name, "x-amz-signature") != 0 &&
           strcmp(name, "signature") != 0 && strcmp(name, "awsaccesskeyid") != 0 &&
           strncmp(name, "x-amz-checksum-", strlen("x-amz-checksum-")) != 0 &&
           strncmp(name, "x-ignore-", strlen("x-ignore-")) != 0;
}

static bool check_document(struct check *check, const json_t *document, int64_t now_seconds)
{
    const char *expiration = json_string_value(json_object_get(document, "expiration"));
    const json_t *conditions = json_object_get(document, "conditions");
    int64_t expires;
    if (expiration == NULL || !s3_time_parse(slice_str(expiration), &expires) ||
        !json_is_array(conditions) || json_object_size(document) != 2)
        return refuse(check, S3_INVALID_POLICY_DOCUMENT,
                      "The policy must be JSON in base64, with conditions and an expiration like ",
                      "2026-01-02T03:04:05Z");
    if (now_seconds > expires)
        return refuse(check, S3_ACCESS_DENIED, "The policy expired at ", expiration);
    for (size_t i = 0; i < json_array_size(conditions); i++)
        if (!check_condition(check, json_array_get(conditions, i)))
            return false;
    for (size_t i = 0; i < check->count; i++)
        if (!check->mentioned[i] && needs_condition(check->fields[i].name))
            return refuse(check, S3_ACCESS_DENIED, "The policy has no condition for the field ",
                          check->fields[i].name);
    return true;
}

struct s3_form_verdict s3_form_policy_check(struct slice policy, const struct s3_field *fields,
                                            size_t count, int64_t now_seconds)
{
    struct check check = {fields, count, base_alloc(count + 1), {.size_max = S3_BODY_MAX}};
    struct buf text = {0};
    json_t *document = NULL;
    if (s3_base64_decode(policy, &text) && text.size > 0)
        document =
            json_loadb((const char *)text.blob->data, text.size, JSON_REJECT_DUPLICATES, NULL);
    check_document(&check, document, now_seconds);
    json_decref(document);
    buf_free(&text);
    free(check.mentioned);
    return check.verdict;
}
