/* Parses the multipart/form-data body of a POST upload as it arrives; see form_parser.h. */
#include "s3/bucket/form_parser.h"

#include "base/utf8.h"
#include "http/headers.h"
#include "s3/request_headers.h"

#include <ctype.h>
#include <strings.h>

static struct slice behind(struct slice text, size_t size)
{
    return slice_of(text.data + size, text.size - size);
}

static bool is_text(struct slice text)
{
    return text.size == 0 || (memchr(text.data, '\0', text.size) == NULL && utf8_is_valid(text));
}

/* ---- Each step takes from *rest, and returns false if it needs more input or has set `why`. ----
 */

static bool refuse(struct s3_form *form, const char *why)
{
    form->why = why;
    return false;
}

static bool take_field(struct s3_form *form, struct slice name, struct slice value)
{
    if (form->filename)
        return true;
    if (!is_text(name) || !is_text(value))
        return refuse(form, "The fields of a form must be UTF-8, without NUL.");
    char *lowercase = arena_string(&form->arena, name);
    for (char *at = lowercase; *at; at++)
        *at = (char)tolower((uint8_t)*at);
    if (form->count == S3_FORM_FIELDS_MAX || s3_field_find(form->fields, form->count, lowercase))
        return refuse(form, "A form can have 128 fields, each only once.");
    form->fields[form->count++] = (struct s3_field){lowercase, arena_string(&form->arena, value)};
    return true;
}

static bool begin_file(struct s3_form *form, struct slice disposition)
{
    struct slice path;
    if (!header_parameter(disposition, "filename", &path))
        path = slice_str("");
    if (form->filename || !is_text(path))
        return refuse(form, "A form must have exactly one file, with a name in UTF-8.");
    size_t start = path.size;
    while (start > 0 && path.data[start - 1] != '/' && path.data[start - 1] != '\\')
        start--;
    form->filename = arena_string(&form->arena, behind(path, start));
    form->state = S3_FORM_FILE;
    return true;
}

/* Parses the next part of the form from *rest, which starts just after a delimiter: stores a field,
 * begins the file, or recognises the end of the form. A field is consumed only when all of it has
 * arrived. */
static bool step_part(struct s3_form *form, struct slice *rest)
{
    struct slice part = *rest, headers, disposition, name, value;
    if (part.size < 2)
        return false;
    if (multipart_is_end(part)) {
        form->state = S3_FORM_EPILOGUE;
        return true;
    }
    if (memcmp(part.data, "\r\n", 2) != 0)
        return refuse(form, "The boundary of the form occurs inside a part.");
    if (!multipart_take_headers(&part, &headers))
        return false;
    if (!multipart_next_disposition(&headers, &disposition) ||
        !header_parameter(disposition, "name", &name))
        return refuse(form, "Each part of a form needs a Content-Disposition with a name.");
    bool is_file = name.size == 4 && strncasecmp((const char *)name.data, "file", 4) == 0;
    if (!is_file && !multipart_take_content(&form->multipart, &part, &value))
        return false;
    *rest = part;
    return is_file ? begin_file(form, disposition) : take_field(form, name, value);
}

static bool step(struct s3_form *form, struct slice *rest, struct slice *ret_file)
{
    switch (form->state) {
    case S3_FORM_PREAMBLE:
        if (!multipart_skip_preamble(&form->multipart, rest))
            return false;
        form->state = S3_FORM_PARTS;
        return true;
    case S3_FORM_PARTS:
        return step_part(form, rest);
    case S3_FORM_FILE:
        if (multipart_take_content(&form->multipart, rest, ret_file)) {
            form->state = S3_FORM_PARTS;
            return true;
        }
        /* The last bytes may be the start of the delimiter. */
        *ret_file =
            slice_of(rest->data, rest->size - min_size(rest->size, form->multipart.delimiter_size));
        *rest = behind(*rest, ret_file->size);
        return false;
    case S3_FORM_EPILOGUE:
        *rest = behind(*rest, rest->size);
        break;
    }
    return false;
}

enum s3_error s3_form_begin(struct s3_form *form, struct slice type)
{
    *form = (struct s3_form){.state = S3_FORM_PREAMBLE};
    if (!multipart_begin(&form->multipart, type)) {
        form->why =
            "A POST to a bucket needs the Content-Type multipart/form-data with a boundary.";
        return S3_MALFORMED_POST;
    }
    buf_append(&form->input, "\r\n", 2); /* the first delimiter counts as overhead in full */
    return S3_OK;
}

enum s3_error s3_form_feed(struct s3_form *form, struct slice piece, bool last,
                           struct slice *ret_file)
{
    struct buf *input = &form->input;
    input->size -= form->taken;
    memmove(input->blob->data, input->blob->data + form->taken, input->size);
    buf_append(input, piece.data, piece.size);

    struct slice rest = buf_slice(input);
    *ret_file = slice_of(NULL, 0);
    while (step(form, &rest, ret_file))
        continue;
    form->taken = input->size - rest.size;
    form->overhead += form->taken - ret_file->size;

    size_t waiting = form->state == S3_FORM_FILE ? 0 : rest.size;
    if (form->why == NULL && form->overhead + waiting > S3_FORM_OVERHEAD_MAX)
        form->why = "Apart from its file, a form can have 64 KiB.";
    if (form->why == NULL && last && form->state != S3_FORM_EPILOGUE)
        form->why = "The form ends before its last boundary.";
    if (form->why == NULL && last && form->filename == NULL)
        form->why = "The form needs a field named file.";
    return form->why ? S3_MALFORMED_POST : S3_OK;
}

void s3_form_free(struct s3_form *form)
{
    buf_free(&form->input);
    arena_free(&form->arena);
}
