/* secret: `toystore secret` generates a cluster secret, a client certificate that allows only the
 * client methods, or the HTTP password. A certificate or password can be read-only, or limited to
 * one directory; a password also to metrics and health. */
#include "cli/cmd/secret.h"

#include "cli/cli.h"
#include "cli/columns.h"
#include "cli/secret_permission_error.h"
#include "rules/credential_access_scope.h"
#include "secret/certificate.h"

#include <fcntl.h>
#include <openssl/pem.h>
#include <stdio.h>
#include <stdlib.h>
#include <sys/stat.h>
#include <unistd.h>

/* Creates a file and prints its path. With `secret`, only its owner can read it. Returns NULL after
 * printing the cause. */
static FILE *make_file(const char *directory, const char *name, bool secret)
{
    char path[4096];
    int size = snprintf(path, sizeof path, "%s/%s", directory, name);
    int fd = size < (int)sizeof path
                 ? open(path, O_WRONLY | O_CREAT | O_EXCL | O_CLOEXEC, secret ? 0600 : 0644)
                 : -1;
    FILE *file = fd >= 0 ? fdopen(fd, "w") : NULL;
    if (file == NULL)
        client_say("%s: %s", quote_name(path), strerror(errno));
    else
        puts(columns_listed_name(slice_str(path)));
    return file;
}

static bool end_file(FILE *file, bool written)
{
    return fclose(file) == 0 && written;
}

static bool write_key(const char *directory, EVP_PKEY *key)
{
    FILE *file = make_file(directory, "client.key", true);
    return file && end_file(file, PEM_write_PrivateKey(file, key, NULL, NULL, 0, NULL, NULL) == 1);
}

static bool write_certificate(const char *directory, const char *name, const X509 *certificate)
{
    FILE *file = make_file(directory, name, false);
    return file && end_file(file, PEM_write_X509(file, certificate) == 1);
}

/* Writes ca.crt, the authorities that the client trusts: those of the members, for every secret. */
static bool write_authorities(const char *directory, const struct secrets *secrets)
{
    FILE *file = make_file(directory, "ca.crt", false);
    return file && end_file(file, authorities_write(file, secrets));
}

static bool write_client(const char *directory, const struct secrets *secrets, const char *right)
{
    enum authority_kind kind = right ? AUTHORITY_RIGHTS : AUTHORITY_CLIENTS;
    struct authority clients = {0};
    struct own_certificate own = {0};
    mkdir(directory, 0755); /* make_file() reports a missing directory */
    bool good = authority_new(secrets->texts[0], kind, &clients) &&
                own_certificate_new(&clients, kind, right ? right : "", &own) &&
                write_key(directory, own.key) &&
                write_certificate(directory, "client.crt", own.certificate) &&
                write_authorities(directory, secrets);
    authority_free(&clients);
    own_certificate_free(&own);
    if (!good)
        client_complain(directory,
                        "cannot write a complete set of credentials; use a new directory "
                        "on a disk with free space");
    return good;
}

/* Derives the HTTP password from the cluster secret and prints it. That of a limited scope
 * (`right`) is printed as NAME:PASSWORD, for `curl -u`. Returns the exit status. */
static int print_password(const struct secrets *secrets, const char *right)
{
    char *rights = right ? secret_of_rights(secrets->texts[0]) : NULL;
    char *password = rights  ? scope_password(rights, slice_str(right))
                     : right ? NULL
                             : secret_password(secrets->texts[0]);
    free(rights);
    if (password == NULL)
        return client_complain("secret", "cannot derive the password: OpenSSL failed");
    printf("%s%s%s\n", right ? right : "", right ? ":" : "", password);
    free(password);
    return EXIT_DONE;
}

/* Appends the name of the requested scope to `ret`. Returns false after printing why it is
 * invalid. */
static bool scope_name(const struct secret_wanted *wanted, struct buf *ret)
{
    struct slice below = slice_str(wanted->below ? wanted->below : "");
    if ((wanted->below && below.size == 0) ||
        !access_scope_format(!wanted->reads_only, below, ret)) {
        client_say("invalid --below \"%s\": name a directory of the store other than its "
                   "root, such as photos/2019",
                   below.size > 0 ? quote_escaped(below) : "/");
        return false;
    }
    buf_append(ret, "", 1);
    return true;
}

static int issue_credentials(const struct secrets *secrets, const struct secret_wanted *wanted)
{
    struct buf name = {0};
    bool limited = wanted->below || wanted->reads_only;
    int status = EXIT_USAGE;
    if (wanted->metrics)
        return print_password(secrets, ACCESS_METRICS_NAME);
    if (!limited || scope_name(wanted, &name)) {
        const char *right = limited ? (const char *)buf_slice(&name).data : NULL;
        status = wanted->http                                   ? print_password(secrets, right)
                 : write_client(wanted->client, secrets, right) ? EXIT_DONE
                                                                : EXIT_NO;
    }
    buf_free(&name);
    return status;
}

int run_secret(struct cli *cli)
{
    const char *secret_file = cli->secret_file;
    const struct secret_wanted *wanted = &cli->secret;
    char text[64], error[400];
    struct secrets secrets;
    if (wanted->client == NULL && !wanted->http) {
        if (secret_new(text, sizeof text) < 0)
            return client_complain("secret", "cannot get random numbers from the kernel");
        puts(text);
        return EXIT_DONE;
    }
    if (secrets_read(secret_file ? secret_file : SECRET_FILE, &secrets, error, sizeof error) < 0) {
        const char *denied = secret_denied_file(cli);
        if (denied != NULL)
            secret_denied_explain(cli, command_find("secret"), denied, &(struct path_argument){0},
                                  NULL);
        else
            client_say("%s", error);
        return EXIT_NO;
    }
    return issue_credentials(&secrets, wanted);
}
