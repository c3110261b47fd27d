/* tls_certificate: loads or generates the certificate and key for HTTPS. */
#include "http/request_state.h"

#include "base/text_file.h"
#include "secret/certificate.h"

#include <arpa/inet.h>
#include <ifaddrs.h>
#include <net/if.h>
#include <openssl/pem.h>
#include <openssl/x509v3.h>
#include <stdio.h>
#include <stdlib.h>
#include <sys/ioctl.h>
#include <unistd.h>

/* ---- certificates derived from the cluster secret ---- */

static void add_name(struct buf *names, const char *kind, const char *name)
{
    buf_append(names, ",", names->size > 0);
    buf_append(names, kind, strlen(kind));
    buf_append(names, name, strlen(name));
}

/* Adds this machine's IPv4 addresses to `names`. Needs no netlink socket, which a service's sandbox
 * may forbid. */
static void add_ipv4_addresses(struct buf *names)
{
    struct ifreq interfaces[256];
    struct ifconf list = {.ifc_len = sizeof interfaces, .ifc_req = interfaces};
    int fd = socket(AF_INET, SOCK_DGRAM | SOCK_CLOEXEC, 0);
    if (fd < 0)
        return;
    size_t size = ioctl(fd, SIOCGIFCONF, &list) == 0 ? (size_t)list.ifc_len : 0;
    close(fd);
    for (size_t i = 0; i < size / sizeof *interfaces; i++) {
        char number[INET_ADDRSTRLEN];
        struct sockaddr_in address;
        memcpy(&address, &interfaces[i].ifr_addr, sizeof address);
        if (inet_ntop(AF_INET, &address.sin_addr, number, sizeof number))
            add_name(names, "IP:", number);
    }
}

/* Adds all IP addresses of this machine to `names`, for a server that listens at 0.0.0.0 or ::. If
 * getifaddrs() fails, adds only the IPv4 addresses and returns its negative errno. */
static int add_every_address(struct buf *names)
{
    struct ifaddrs *all = NULL;
    if (getifaddrs(&all) != 0) {
        int error = -errno;
        add_ipv4_addresses(names);
        return error;
    }
    for (const struct ifaddrs *one = all; one; one = one->ifa_next) {
        char number[INET6_ADDRSTRLEN];
        const void *raw = one->ifa_addr;
        const struct sockaddr_in *v4 = raw;
        const struct sockaddr_in6 *v6 = raw;
        if (raw == NULL || (v4->sin_family != AF_INET && v4->sin_family != AF_INET6))
            continue;
        const void *address =
            v4->sin_family == AF_INET ? (const void *)&v4->sin_addr : (const void *)&v6->sin6_addr;
        if (inet_ntop(v4->sin_family, address, number, sizeof number))
            add_name(names, "IP:", number);
    }
    freeifaddrs(all);
    return 0;
}

/* Builds the certificate's list of alternative names: the host names and addresses of this server
 * that access_control.c accepts. Returns 0, or the error of getifaddrs(). */
static int own_names(const char *host, struct buf *names)
{
    static const char letters[] =
        "abcdefghijklmnopqrstuvwxyzABCDEFGHIJKLMNOPQRSTUVWXYZ0123456789-.";
    char machine[256] = "";
    int error = 0;
    gethostname(machine, sizeof machine - 1);
    add_name(names, "DNS:", "toystore");
    add_name(names, "DNS:", "localhost");
    if (machine[0] && machine[strspn(machine, letters)] == '\0')
        add_name(names, "DNS:", machine);
    if (strcmp(host, "0.0.0.0") == 0 || strcmp(host, "::") == 0)
        error = add_every_address(names);
    else
        add_name(names, "IP:", host);
    buf_append(names, "", 1);
    return error;
}

static char *pem_of(BIO *bio)
{
    char *data;
    long size = BIO_get_mem_data(bio, &data);
    char *text = size > 0 ? base_string(slice_of(data, (size_t)size)) : NULL;
    BIO_free(bio);
    return text;
}

static bool issue(const struct authority *authority, const char *names, char **ret_certificate,
                  char **ret_key)
{
    struct own_certificate own = {0};
    BIO *certificate = BIO_new(BIO_s_mem()), *key = BIO_new(BIO_s_mem());
    bool good = browser_certificate_new(authority, names, &own) &&
                PEM_write_bio_X509(certificate, own.certificate) == 1 &&
                PEM_write_bio_PrivateKey(key, own.key, NULL, NULL, 0, NULL, NULL) == 1;
    own_certificate_free(&own);
    *ret_certificate = pem_of(certificate);
    *ret_key = pem_of(key);
    return good;
}

/* Issues two server certificates with keys for `names`: one from the browsers' authority and one
 * from the members'. Both authorities are in the ca.crt of `toystore secret --client`. */
static bool issue_both(const char *secret, const char *names, struct credentials *ret)
{
    struct authority browsers = {0}, members = {0};
    bool good = browser_authority_new(secret, &browsers) &&
                authority_new(secret, AUTHORITY_MEMBERS, &members) &&
                issue(&browsers, names, &ret->certificate, &ret->key) &&
                issue(&members, names, &ret->member_certificate, &ret->member_key);
    authority_free(&browsers);
    authority_free(&members);
    return good;
}

/* ---- a certificate from a file ---- */

/* Refuses an encrypted key, because a server cannot prompt for its passphrase. */
static int no_passphrase(char *buffer, int size, int writes, void *arg)
{
    (void)buffer;
    (void)size;
    (void)writes;
    (void)arg;
    return -1;
}

static int check_pair(struct credentials *credentials, char *reason, size_t reason_size)
{
    BIO *first = BIO_new_mem_buf(credentials->certificate, -1);
    BIO *second = BIO_new_mem_buf(credentials->certificate, -1);
    EVP_PKEY *key = PEM_read_bio_PrivateKey(first, NULL, no_passphrase, NULL);
    X509 *certificate = PEM_read_bio_X509(second, NULL, no_passphrase, NULL);
    bool both = key && certificate;
    bool matches = both && X509_check_private_key(certificate, key) == 1;
    BIO_free(first);
    BIO_free(second);
    EVP_PKEY_free(key);
    credentials->names = certificate;
    if (matches)
        return 0;
    snprintf(
        reason, reason_size, "%s",
        both
            ? "the key is not that of the first certificate in the file"
            : "must contain a certificate and its key in PEM format, the key without a passphrase");
    return -EINVAL;
}

int credentials_read(const char *option, const char *file, struct credentials *ret, char *error,
                     size_t error_size)
{
    char reason[200];
    int status = text_read(file, &ret->certificate, reason, sizeof reason);
    if (status == 0)
        status = check_pair(ret, reason, sizeof reason);
    if (status < 0)
        snprintf(error, error_size, "%s %s: %s", option, file, reason);
    else
        ret->key = base_string(slice_str(ret->certificate));
    return status;
}

int credentials_derive(const struct secrets *secrets, const char *host, struct credentials *ret,
                       char *error, size_t error_size)
{
    if (strncmp(host, "127.", 4) == 0 || strcmp(host, "::1") == 0)
        return 0;
    struct buf names = {0};
    ret->address_error = own_names(host, &names);
    bool made = issue_both(secrets->texts[0], (const char *)buf_slice(&names).data, ret);
    buf_free(&names);
    if (!made)
        snprintf(error, error_size,
                 "--http: OpenSSL could not create a certificate; use --http-cert");
    return made ? 0 : -ENOTSUP;
}

bool credentials_match_host(const struct credentials *credentials, const char *host)
{
    return credentials->names && X509_check_host(credentials->names, host, 0, 0, NULL) == 1;
}

void credentials_free(struct credentials *credentials)
{
    free(credentials->certificate);
    free(credentials->key);
    free(credentials->member_certificate);
    free(credentials->member_key);
    X509_free(credentials->names);
    *credentials = (struct credentials){0};
}
