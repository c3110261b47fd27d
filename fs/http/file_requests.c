/* Requests for stored files: checks the path and the method, and hands over to download.c,
 * upload.c, listing.c or file_versions.c. These pass no flag to the vfs that follows symbolic
 * links, so a password for one directory cannot reach another. */
#include "http/request_state.h"

/* ---- paths ---- */

/* Validates the path of a request. Returns 0, -EPERM below .toystore, -ENAMETOOLONG, or -EINVAL for
 * a component that is empty, "." or "..". */
static int check_path(const char *path)
{
    static const char reserved[] = ".toystore";
    size_t size = strlen(path), length;
    if (strncmp(path, reserved, sizeof reserved - 1) == 0 &&
        (path[sizeof reserved - 1] == '/' || path[sizeof reserved - 1] == '\0'))
        return -EPERM;
    if (size > TOYSTORE_KEY_SIZE_MAX)
        return -ENAMETOOLONG;
    for (const char *name = path; *name; name += length + (name[length] == '/')) {
        length = strcspn(name, "/");
        bool dots = (length == 1 && name[0] == '.') || (length == 2 && memcmp(name, "..", 2) == 0);
        if (length == 0 || dots)
            return -EINVAL;
        if (length > TOYSTORE_COMPONENT_SIZE_MAX)
            return -ENAMETOOLONG;
    }
    return 0;
}

/* Returns true if the request asks for a snapshot or for versions, but does not read a file.
 * Ignoring the argument would change or return the current data instead. */
static bool misuses_snapshots(const struct exchange *exchange)
{
    size_t size = strlen(exchange->path);
    bool reads_file = (exchange->method == HTTP_GET || exchange->method == HTTP_HEAD) && size > 0 &&
                      exchange->path[size - 1] != '/';
    return !reads_file && (exchange_has_argument(exchange, "snapshot") ||
                           exchange_has_argument(exchange, "versions"));
}

void files_begin(struct exchange *exchange)
{
    size_t size = strlen(exchange->path);
    int error = check_path(exchange->path);
    if (misuses_snapshots(exchange)) {
        reply_problem(exchange, 400,
                      "`snapshot` and `versions` apply only to GET and HEAD of a file");
    } else if (exchange->method == HTTP_PUT && exchange_header(exchange, "Content-Range")) {
        reply_problem(exchange, 400, "a PUT replaces the whole file and takes no Content-Range");
    } else if (exchange->body_size <= VALUE_MAX) {
        return;
    } else if (exchange->method != HTTP_PUT) {
        reply_problem(exchange, 413,
                      "only PUT takes a body of more than %d bytes, or of unknown length",
                      VALUE_MAX);
    } else if (error < 0) {
        reply_error(exchange, error);
    } else if (size == 0 || exchange->path[size - 1] == '/') {
        reply_problem(exchange, 400, "the name of a file cannot end with a slash");
    } else {
        exchange->streams = true;
        upload_serve(exchange);
    }
}

void files_serve(struct exchange *exchange)
{
    size_t size = strlen(exchange->path);
    bool directory = size == 0 || exchange->path[size - 1] == '/';
    bool reads = exchange->method == HTTP_GET || exchange->method == HTTP_HEAD;
    int error = check_path(exchange->path);
    if (error < 0)
        reply_error(exchange, error);
    else if (exchange->method == HTTP_OTHER || exchange->method == HTTP_POST) {
        reply_problem(exchange, 405, "the method must be GET, HEAD, PUT or DELETE");
        reply_header(exchange, "Allow", "GET, HEAD, PUT, DELETE");
    } else if (directory && reads) {
        listing_serve(exchange);
    } else if (directory) {
        reply_problem(exchange, 400, "the name of a file cannot end with a slash");
    } else if (reads && exchange_has_argument(exchange, "versions")) {
        versions_serve(exchange);
    } else if (reads) {
        download_serve(exchange);
    } else {
        upload_serve(exchange);
    }
}
