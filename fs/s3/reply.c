/* Responses that are complete when they are made, errors, and the headers of all responses. */
#include "s3/request_state.h"

/* ---- headers ---- */

static bool is_token(const char *name)
{
    static const char letters[] =
        "abcdefghijklmnopqrstuvwxyzABCDEFGHIJKLMNOPQRSTUVWXYZ0123456789!#$%&'*+-.^_`|~";
    return name[0] != '\0' && name[strspn(name, letters)] == '\0';
}

static bool has_control_character(const char *value)
{
    for (const uint8_t *byte = (const uint8_t *)value; *byte; byte++)
        if ((*byte < ' ' && *byte != '\t') || *byte == 0x7f)
            return true;
    return false;
}

void s3_reply_header(struct s3_request *request, const char *name, const char *value)
{
    struct s3_exchange *exchange = s3_exchange_of(request);
    struct buf text = {0};
    if (!is_token(name))
        return;
    if (has_control_character(value)) {
        buf_append(&text, "=?UTF-8?B?", strlen("=?UTF-8?B?"));
        s3_base64_encode(slice_str(value), &text);
        buf_append(&text, "?=", 2);
    } else { /* libmicrohttpd takes no empty value, and clients trim the space */
        buf_append(&text, value[0] ? value : " ", max_size(strlen(value), 1));
    }
    s3_fields_add(&exchange->output.headers, &exchange->head.arena,
                  s3_string(request, slice_str(name)), s3_string(request, buf_slice(&text)));
    buf_free(&text);
}

void s3_reply_reset(struct s3_request *request)
{
    s3_exchange_of(request)->output.headers.count = 0;
}

static void repeat_checksum(struct s3_request *request)
{
    const struct s3_checksum *checksum = &request->body_checksum;
    char text[S3_CHECKSUM_TEXT_SIZE];
    if (checksum->kind == S3_CHECKSUM_NONE ||
        s3_route_of(request->operation)->body != S3_BODY_STREAM)
        return;
    s3_checksum_format(checksum, text);
    s3_reply_header(request, s3_checksum_info(checksum->kind)->header, text);
}

void s3_output_set(struct s3_exchange *exchange, unsigned status, struct MHD_Response *response)
{
    struct s3_request *request = &exchange->request;
    struct s3_output *output = &exchange->output;
    assert(response && output->response == NULL);
    if (status < 300)
        repeat_checksum(request);
    if (status < 400 && request->new_version)
        s3_reply_header(request, "x-amz-version-id", request->new_version);
    if (request->bucket_node && request->method != S3_OPTIONS && s3_header(request, "origin"))
        s3_cors_add_headers(request);
    MHD_add_response_header(response, "Server", "toystore");
    MHD_add_response_header(response, "x-amz-request-id", request->id);
    for (size_t i = 0; i < output->headers.count; i++)
        MHD_add_response_header(response, output->headers.items[i].name,
                                output->headers.items[i].value);
    output->status = status;
    output->response = response;
    s3_exchange_resume(exchange);
}

/* ---- whole responses ---- */

struct MHD_Response *s3_output_copy(struct s3_exchange *exchange, struct slice body)
{
    union {
        const uint8_t *bytes;
        void *memory;
    } data = {.bytes = body.data};
    s3_metrics_note_bytes(exchange, exchange->request.method == S3_HEAD ? 0 : body.size, 0);
    return MHD_create_response_from_buffer(body.size, data.memory, MHD_RESPMEM_MUST_COPY);
}

void s3_reply_bytes(struct s3_request *request, unsigned status, const char *type,
                    struct slice body)
{
    struct s3_exchange *exchange = s3_exchange_of(request);
    if (type)
        s3_reply_header(request, "Content-Type", type);
    if (exchange->output.kind == S3_OUTPUT_SPACES)
        s3_output_after_spaces(exchange, body);
    else
        s3_output_set(exchange, status, s3_output_copy(exchange, body));
    s3_exchange_end(exchange);
}

void s3_reply(struct s3_request *request, unsigned status)
{
    s3_reply_bytes(request, status, NULL, slice_str(""));
}

void s3_reply_xml(struct s3_request *request, unsigned status, struct s3_xml *xml)
{
    s3_reply_bytes(request, status, "application/xml", s3_xml_finish(xml));
    s3_xml_free(xml);
}

/* ---- errors ---- */

static void fail(struct s3_request *request, enum s3_error error, const char *message)
{
    struct s3_exchange *exchange = s3_exchange_of(request);
    const struct s3_error_info *info = s3_error_info(error);
    struct s3_output *output = &exchange->output;
    struct s3_xml xml;
    output->failed = info->status >= 500;
    output->refused = true;
    if (output->kind == S3_OUTPUT_STREAM && output->response) {
        s3_stream_end(request);
        return;
    }
    if (output->kind == S3_OUTPUT_STREAM) {
        output->kind = S3_OUTPUT_WHOLE;
        s3_reply_reset(request);
    }
    s3_xml_begin_plain(&xml);
    s3_xml_open(&xml, "Error");
    s3_xml_text(&xml, "Code", info->code);
    s3_xml_text(&xml, "Message", message);
    if (request->bucket)
        s3_xml_text(&xml, "BucketName", request->bucket);
    if (request->key)
        s3_xml_text(&xml, "Key", request->key);
    s3_xml_text(&xml, "Resource", exchange->head.raw_path);
    s3_xml_text(&xml, "RequestId", request->id);
    s3_reply_xml(request, info->status, &xml);
}

void s3_fail(struct s3_request *request, enum s3_error error)
{
    const struct s3_head *head = &s3_exchange_of(request)->head;
    bool explained = head->error == error && head->message;
    fail(request, error, explained ? head->message : s3_error_info(error)->message);
}

void s3_fail_with(struct s3_request *request, enum s3_error error, const char *format, ...)
{
    va_list args;
    va_start(args, format);
    const char *message = arena_vformat(&s3_exchange_of(request)->head.arena, format, args);
    va_end(args);
    fail(request, error, message);
}

void s3_fail_vfs(struct s3_request *request, const struct vfs_result *result)
{
    enum s3_error error = s3_error_from_errno(result->error);
    if (s3_error_info(error)->status >= 500 || error == S3_INVALID_ARGUMENT)
        fail(request, error, result->why);
    else
        s3_fail(request, error);
}
