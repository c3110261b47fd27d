/* Decodes the request line and the headers of an S3 request; see request_headers.h. */
#include "s3/request_headers.h"

#include "http/percent_encoding.h"
#include "http/headers.h"

#include <strings.h>

/* ---- lists of fields ---- */

void s3_fields_add(struct s3_fields *fields, struct arena *arena, const char *name,
                   const char *value)
{
    if (fields->count == fields->capacity) {
        fields->capacity = max_size(16, 2 * fields->capacity);
        struct s3_field *items = arena_alloc(arena, fields->capacity * sizeof *items);
        for (size_t i = 0; i < fields->count; i++)
            items[i] = fields->items[i];
        fields->items = items;
    }
    fields->items[fields->count++] = (struct s3_field){name, value};
}

const char *s3_field_find(const struct s3_field *fields, size_t count, const char *name)
{
    for (size_t i = 0; i < count; i++)
        if (strcmp(fields[i].name, name) == 0)
            return fields[i].value;
    return NULL;
}

const char *s3_head_header(const struct s3_head *head, const char *lowercase_name)
{
    return s3_field_find(head->headers.items, head->headers.count, lowercase_name);
}

const char *s3_head_query(const struct s3_head *head, const char *name)
{
    return s3_field_find(head->query.items, head->query.count, name);
}

const char *s3_head_value(const struct s3_head *head, const char *lowercase_name)
{
    const char *value = s3_head_header(head, lowercase_name);
    for (size_t i = 0; value == NULL && i < head->query.count; i++)
        if (strcasecmp(head->query.items[i].name, lowercase_name) == 0)
            value = head->query.items[i].value;
    return value;
}

/* ---- texts ---- */

char *s3_head_decode(struct s3_head *head, struct slice text, char plus)
{
    struct buf decoded = {0};
    char *result = NULL;
    if (escape_decode(text, plus, &decoded))
        result = arena_string(&head->arena, buf_slice(&decoded));
    if (result && strlen(result) != decoded.size)
        result = NULL;
    buf_free(&decoded);
    return result;
}

char *s3_head_lowercase(struct s3_head *head, const char *text)
{
    char *lower = arena_string(&head->arena, slice_str(text));
    for (char *letter = lower; *letter; letter++)
        if (*letter >= 'A' && *letter <= 'Z')
            *letter += 'a' - 'A';
    return lower;
}

static struct slice trimmed(const char *text, size_t size)
{
    for (; size > 0 && (*text == ' ' || *text == '\t'); size--)
        text++;
    while (size > 0 && (text[size - 1] == ' ' || text[size - 1] == '\t'))
        size--;
    return slice_of(text, size);
}

bool s3_list_next(const char **list, char separator, struct slice *ret_item)
{
    while (**list) {
        const char *end = strchrnul(*list, separator);
        *ret_item = trimmed(*list, (size_t)(end - *list));
        *list = end + (*end != '\0');
        if (ret_item->size > 0)
            return true;
    }
    return false;
}

/* ---- refusals ---- */

bool s3_refuse(struct s3_head *head, enum s3_error error)
{
    if (head->error == S3_OK)
        head->error = error;
    return false;
}

bool s3_refuse_with(struct s3_head *head, enum s3_error error, const char *format, ...)
{
    va_list args;
    va_start(args, format);
    if (head->error == S3_OK)
        head->message = arena_vformat(&head->arena, format, args);
    va_end(args);
    return s3_refuse(head, error);
}

/* ---- decoding ---- */

/* Adds `size` bytes to the head's size, and refuses the request if it has too many bytes or fields.
 * Returns false if the request has been refused, for any reason. */
static bool has_room(struct s3_head *head, size_t size)
{
    head->size += size;
    if (head->size > S3_HEAD_MAX || head->query.count + head->headers.count >= S3_FIELDS_MAX)
        s3_refuse(head, S3_HEADERS_TOO_LARGE);
    return head->error == S3_OK;
}

static bool add_parameter(struct s3_head *head, struct slice text)
{
    const uint8_t *equals = memchr(text.data, '=', text.size);
    size_t name_size = equals ? (size_t)(equals - text.data) : text.size;
    size_t value_at = name_size + (equals != NULL);
    const char *name = s3_head_decode(head, slice_of(text.data, name_size), ' ');
    const char *value =
        s3_head_decode(head, slice_of(text.data + value_at, text.size - value_at), ' ');
    if (name == NULL || value == NULL)
        return s3_refuse(head, S3_INVALID_URI);
    s3_fields_add(&head->query, &head->arena, name, value);
    return true;
}

bool s3_head_set_target(struct s3_head *head, const char *target)
{
    struct slice authority, parameter;
    head->raw_path = head->path = "/";
    if (!has_room(head, strlen(target)))
        return false;
    target_read(&target, &authority);
    size_t path_size = strcspn(target, "?");
    const char *path = s3_head_decode(head, slice_of(target, path_size), '+');
    if (path == NULL || target[0] != '/')
        return s3_refuse(head, S3_INVALID_URI);
    head->raw_path = arena_string(&head->arena, slice_of(target, path_size));
    head->path = path;
    const char *query = target + path_size + (target[path_size] == '?');
    while (s3_list_next(&query, '&', &parameter))
        if (!has_room(head, 0) || !add_parameter(head, parameter))
            return false;
    return true;
}

bool s3_head_add_header(struct s3_head *head, const char *name, const char *value)
{
    if (!has_room(head, strlen(name) + strlen(value)))
        return false;
    name = s3_head_lowercase(head, name);
    value = arena_string(&head->arena, trimmed(value, strlen(value)));
    for (size_t i = 0; i < head->headers.count; i++) {
        struct s3_field *earlier = &head->headers.items[i];
        if (strcmp(earlier->name, name) != 0)
            continue;
        if (!has_room(head, strlen(earlier->value))) /* which is copied again */
            return false;
        earlier->value = arena_format(&head->arena, "%s,%s", earlier->value, value);
        return true;
    }
    s3_fields_add(&head->headers, &head->arena, name, value);
    return true;
}

/* Records the method, and validates Transfer-Encoding and Content-Length. These headers delimit the
 * body, so they must be unambiguous, also for a proxy in front. Returns false if the request is
 * refused. */
bool s3_head_finish(struct s3_head *head, const char *method)
{
    const char *coding = s3_head_header(head, "transfer-encoding");
    const char *length = s3_head_header(head, "content-length");
    uint64_t size;
    head->method = arena_string(&head->arena, slice_str(method));
    if (coding && strcasecmp(coding, "chunked") != 0)
        s3_refuse_with(head, S3_NOT_IMPLEMENTED,
                       "Only the Transfer-Encoding chunked is supported.");
    if (length && !number_read(slice_str(length), &size))
        s3_refuse_with(head, S3_BAD_REQUEST, "Content-Length must be one decimal number.");
    return head->error == S3_OK;
}

void s3_head_free(struct s3_head *head)
{
    arena_free(&head->arena);
}
