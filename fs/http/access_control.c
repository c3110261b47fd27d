/* access_control: access control for HTTP requests.
 *
 * A page from another site must not use a visitor's browser to read or change stored data. Its
 * requests either name its own host (DNS rebinding) or state their origin, and both are checked
 * first. If the cluster has a secret, each request also needs a password: the one derived from the
 * secret, one that is read-only or limited to a directory, or the one for metrics and health. */
#include "http/request_state.h"
#include "http/headers.h"
#include "rules/credential_access_scope.h"

#include <arpa/inet.h>
#include <openssl/crypto.h>
#include <stdio.h>
#include <stdlib.h>
#include <unistd.h>

/* Returns true if `host` names this server. An IP address cannot be used for DNS rebinding. Neither
 * can a name in the certificate, because a browser uses HTTPS only with a server that has a
 * certificate for the requested name. */
static bool is_own_host(const struct admission *admission, const char *host)
{
    uint8_t number[16];
    char own[256] = "";
    if (inet_pton(AF_INET, host, number) == 1 || inet_pton(AF_INET6, host, number) == 1)
        return true;
    gethostname(own, sizeof own - 1);
    return strcasecmp(host, "localhost") == 0 || strcasecmp(host, own) == 0 ||
           strcasecmp(host, admission->host) == 0 ||
           credentials_match_host(&admission->credentials, host);
}

/* Returns true if the request comes from no web page, from a page or form of this server, or from
 * following a link. */
static bool is_same_origin(const struct exchange *exchange, const char *host)
{
    const char *origin = exchange_header(exchange, "Origin");
    const char *site = exchange_header(exchange, "Sec-Fetch-Site");
    const char *mode = exchange_header(exchange, "Sec-Fetch-Mode");
    bool reads = exchange->method == HTTP_GET || exchange->method == HTTP_HEAD;
    if (origin && !origin_is(slice_str(origin), slice_str(host)))
        return false;
    bool foreign = site && (strcmp(site, "cross-site") == 0 || strcmp(site, "same-site") == 0);
    return !foreign || (reads && mode && strcmp(mode, "navigate") == 0); /* following a link */
}

static bool is_password(struct slice given, const char *password)
{
    return password && given.size == strlen(password) &&
           CRYPTO_memcmp(given.data, password, given.size) == 0;
}

enum grant { GRANT_NOTHING, GRANT_METRICS, GRANT_SCOPE, GRANT_ALL };

/* Returns what the request's password grants. The cluster's password is valid with any user name,
 * and the others only with the name that they were derived for. GRANT_SCOPE sets *ret_right. */
static enum grant authenticate(const struct admission *admission, const struct exchange *exchange,
                               struct access_scope *ret_right)
{
    if (admission->password_count == 0)
        return GRANT_ALL;
    const char *header = exchange_header(exchange, "Authorization");
    struct buf name = {0}, given = {0};
    bool has_password = header && password_read(slice_str(header), &name, &given);
    enum grant granted = GRANT_NOTHING, claimed = GRANT_NOTHING;
    if (slice_equal(buf_slice(&name), slice_str(ACCESS_METRICS_NAME)))
        claimed = GRANT_METRICS;
    else if (access_scope_parse(buf_slice(&name), ret_right))
        claimed = GRANT_SCOPE;
    for (unsigned i = 0; has_password && i < admission->password_count; i++) {
        char *limited = claimed != GRANT_NOTHING
                            ? scope_password(admission->rights[i], buf_slice(&name))
                            : NULL;
        if (is_password(buf_slice(&given), admission->passwords[i]))
            granted = GRANT_ALL;
        else if (is_password(buf_slice(&given), limited))
            granted = claimed;
        free(limited);
    }
    buf_free(&name);
    buf_free(&given);
    return granted;
}

static bool reads_metrics_or_health(const struct exchange *exchange)
{
    return (exchange->method == HTTP_GET || exchange->method == HTTP_HEAD) &&
           (strcmp(exchange->path, ".toystore/metrics") == 0 ||
            strcmp(exchange->path, ".toystore/health") == 0);
}

/* Returns true if the scope allows the request. Within .toystore/ it allows only HTTP_TREE. POST /
 * is checked as a write to the root, because its form names the file only in the body. */
static bool scope_allows(const struct access_scope *right, const struct exchange *exchange)
{
    bool reads = exchange->method == HTTP_GET || exchange->method == HTTP_HEAD;
    const char *path = exchange->path;
    size_t tree = strlen(HTTP_TREE);
    if (reads && strncmp(path, HTTP_TREE, tree) == 0)
        path += tree;
    size_t size = strlen(path);
    if (reads && size > 0 && path[size - 1] == '/') /* a directory */
        size--;
    return access_scope_allows(right, !reads, slice_of(path, size));
}

static void refuse_out_of_scope(const struct access_scope *right, struct exchange *exchange)
{
    if (right->size == 0)
        reply_problem(exchange, 403, "this password allows only reading files");
    else
        reply_problem(exchange, 403, "this password allows only %s below %.*s/",
                      right->writes ? "access" : "reading", (int)right->size,
                      (const char *)right->below);
}

bool admission_check(const struct admission *admission, struct exchange *exchange)
{
    const char *authority = exchange->host;
    char host[HOST_SIZE] = "";
    struct access_scope right;
    enum grant grant = authenticate(admission, exchange, &right);
    if (authority && !host_read(slice_str(authority), host)) {
        reply_problem(exchange, 400, "the Host header must be HOST or HOST:PORT");
    } else if (authority && !is_own_host(admission, host)) {
        reply_problem(exchange, 421,
                      "%.100s is not a name of this node; use its IP address or host name", host);
    } else if (!is_same_origin(exchange, authority ? authority : "")) {
        reply_problem(exchange, 403, "requests from pages of other sites are refused");
    } else if (grant == GRANT_NOTHING) {
        reply_problem(
            exchange, 401,
            "authentication failed; `toystore secret --http` prints the password, and the "
            "user name if it is not toystore");
        reply_header(exchange, "WWW-Authenticate", "Basic realm=\"toystore\", charset=\"UTF-8\"");
    } else if (grant == GRANT_METRICS && !reads_metrics_or_health(exchange)) {
        reply_problem(exchange, 403,
                      "this password allows only reading /.toystore/metrics and /.toystore/health");
    } else if (grant == GRANT_SCOPE && !scope_allows(&right, exchange)) {
        refuse_out_of_scope(&right, exchange);
    }
    return exchange->response == NULL;
}
