/* secret: who has one is let in, and nobody else; what is said cannot be changed on the way. */
#include <setjmp.h>
#include <stdarg.h>
#include <stdio.h>
#include <stdlib.h>

#include <cmocka.h>

#include "secret/certificate.h"
#include "secret/credentials_priv.h"

#define ONE "one-secret-that-is-long-enough-for-this"
#define TWO "two-secret-that-is-long-enough-for-this"

static char error[300];

static int parse(const char *file, struct secrets *ret)
{
    char text[1000];
    snprintf(text, sizeof text, "%s", file);
    error[0] = '\0';
    return secrets_parse(text, ret, error, sizeof error);
}

static void a_file_has_one_secret_a_line(void **state)
{
    (void)state;
    struct secrets secrets;
    assert_int_equal(parse("# ours\n\"" ONE "\"  # new\n\n" TWO "\nopen\n", &secrets), 0);
    assert_int_equal(secrets.count, 2);
    assert_string_equal(secrets.texts[0], ONE);
    assert_string_equal(secrets.texts[1], TWO);
    assert_true(secrets.open);
    assert_int_equal(parse("open\n", &secrets), -EINVAL);
    assert_non_null(strstr(error, "toystore secret"));
    assert_int_equal(parse(ONE "\nshort\n", &secrets), -EINVAL);
    assert_non_null(strstr(error, "line 2"));
}

static void a_new_secret_is_one(void **state)
{
    (void)state;
    char one[64], two[64];
    struct secrets secrets;
    assert_int_equal(secret_new(one, sizeof one), 0);
    assert_int_equal(secret_new(two, sizeof two), 0);
    assert_string_not_equal(one, two);
    assert_int_equal(parse(one, &secrets), 0);
}

static struct guard *guard_of(const char *file)
{
    struct secrets secrets;
    assert_int_equal(parse(file, &secrets), 0);
    struct guard *guard = guard_new(&secrets, "127.0.0.1", error, sizeof error);
    assert_non_null(guard);
    return guard;
}

/* ---- connections ---- */

struct end {
    struct tls *tls;
    struct buf sends; /* for the other one */
    char heard[100];
    size_t size;
    bool broken;
};

static void hear(struct end *end, struct end *from)
{
    struct slice bytes = buf_slice(&from->sends);
    ssize_t got;
    do {
        got = tls_read(end->tls, &bytes, (uint8_t *)end->heard + end->size,
                       sizeof end->heard - end->size, &end->sends);
        end->size += got > 0 ? (size_t)got : 0;
    } while (got > 0);
    end->broken = end->broken || got < 0;
    from->sends.size = 0;
}

/* True: each has accepted the other, and heard it. */
static bool meet(struct end *caller, struct end *called)
{
    hear(caller, &(struct end){0});
    for (int i = 0; i < 4; i++) {
        hear(called, caller);
        hear(caller, called);
    }
    if (caller->broken || called->broken || !tls_ready(caller->tls) || !tls_ready(called->tls))
        return false;
    assert_true(tls_write(caller->tls, slice_str("hello"), &caller->sends));
    assert_null(memmem(caller->sends.blob->data, caller->sends.size, "hello", 5));
    hear(called, caller);
    return called->size == 5 && memcmp(called->heard, "hello", 5) == 0;
}

static void end_free(struct end *end)
{
    tls_free(end->tls);
    buf_free(&end->sends);
}

static bool lets_in(const char *callers, const char *calleds)
{
    struct guard *first = guard_of(callers), *second = guard_of(calleds);
    struct end caller = {.tls = tls_new(first, false)}, called = {.tls = tls_new(second, true)};
    bool met = meet(&caller, &called);
    if (met) {
        assert_false(tls_is_client(called.tls));
        assert_false(tls_is_client(caller.tls));
    }
    end_free(&caller);
    end_free(&called);
    guard_free(first);
    guard_free(second);
    return met;
}

static void who_has_the_secret_is_let_in(void **state)
{
    (void)state;
    assert_true(lets_in(ONE, ONE));
    assert_false(lets_in(ONE, TWO));
    /* Changed without a stop: the new one is added everywhere, then put first, then the old one
     * goes. */
    assert_true(lets_in(ONE, ONE "\n" TWO));
    assert_true(lets_in(ONE "\n" TWO, ONE));
    assert_true(lets_in(ONE "\n" TWO, TWO "\n" ONE));
    assert_true(lets_in(TWO "\n" ONE, TWO));
    assert_false(lets_in(ONE "\n" TWO, TWO));
}

/* Connections outlive the guard that they were made with. */
static void who_came_with_a_former_secret_is_known(void **state)
{
    (void)state;
    struct guard *first = guard_of(ONE), *both = guard_of(TWO "\n" ONE), *second = guard_of(TWO);
    struct end caller = {.tls = tls_new(first, false)}, called = {.tls = tls_new(first, true)};
    assert_true(meet(&caller, &called));
    guard_free(first);
    assert_true(tls_is_trusted(called.tls, both));
    assert_true(tls_is_trusted(caller.tls, both));
    assert_false(tls_is_trusted(called.tls, second));
    assert_false(tls_is_trusted(caller.tls, second));
    end_free(&caller);
    end_free(&called);
    guard_free(both);
    guard_free(second);
}

static unsigned key_updates;

static void count_updates(int writes, int version, int type, const void *message, size_t size,
                          SSL *ssl, void *arg)
{
    (void)version;
    (void)ssl;
    (void)arg;
    key_updates += writes && type == SSL3_RT_HANDSHAKE && size > 0 &&
                   *(const uint8_t *)message == SSL3_MT_KEY_UPDATE;
}

static void keys_are_renewed(void **state)
{
    (void)state;
    enum { PART = 1 << 20, PARTS = 600 };
    struct guard *guard = guard_of(ONE);
    SSL_CTX_set_msg_callback(guard->calls, count_updates);
    struct end caller = {.tls = tls_new(guard, false)}, called = {.tls = tls_new(guard, true)};
    uint8_t *part = base_alloc(PART), *heard = base_alloc(PART);
    assert_true(meet(&caller, &called));
    for (int i = 0; i < PARTS; i++) {
        part[0] = (uint8_t)i;
        assert_true(tls_write(caller.tls, slice_of(part, PART), &caller.sends));
        struct slice bytes = buf_slice(&caller.sends);
        for (size_t got = 0; got < PART;) {
            ssize_t more = tls_read(called.tls, &bytes, heard + got, PART - got, &called.sends);
            assert_true(more > 0);
            got += (size_t)more;
        }
        assert_memory_equal(part, heard, PART);
        caller.sends.size = 0;
        hear(&caller, &called);
    }
    assert_int_equal(key_updates, 2); /* at 256 MiB and at 512 */
    free(part);
    free(heard);
    end_free(&caller);
    end_free(&called);
    guard_free(guard);
}

/* A guard that has a client's certificate in place of a member's. */
static struct guard *client_guard(const char *secret)
{
    struct guard *guard = guard_of(secret);
    struct authority clients;
    struct own_certificate own;
    assert_true(authority_new(secret, AUTHORITY_CLIENTS, &clients));
    assert_true(own_certificate_new(&clients, AUTHORITY_CLIENTS, "", &own));
    SSL_CTX *both[] = {guard->calls, guard->accepts};
    for (int i = 0; i < 2; i++) {
        assert_int_equal(SSL_CTX_use_certificate(both[i], own.certificate), 1);
        assert_int_equal(SSL_CTX_use_PrivateKey(both[i], own.key), 1);
    }
    authority_free(&clients);
    own_certificate_free(&own);
    return guard;
}

static void a_client_is_known_for_one_and_never_answers_as_a_member(void **state)
{
    (void)state;
    struct guard *client = client_guard(ONE), *member = guard_of(ONE);
    struct end caller = {.tls = tls_new(client, false)}, called = {.tls = tls_new(member, true)};
    assert_true(meet(&caller, &called));
    assert_true(tls_is_client(called.tls));
    end_free(&caller);
    end_free(&called);
    caller = (struct end){.tls = tls_new(member, false)};
    called = (struct end){.tls = tls_new(client, true)};
    assert_false(meet(&caller, &called));
    end_free(&caller);
    end_free(&called);
    guard_free(client);
    guard_free(member);
}

/* ---- datagrams ---- */

static void a_datagram_is_read_by_who_has_the_secret(void **state)
{
    (void)state;
    struct guard *one = guard_of(ONE), *both = guard_of(TWO "\n" ONE), *two = guard_of(TWO);
    uint8_t sealed[200], again[200], said[200];
    size_t size = seal(one, slice_str("ping"), sealed);
    assert_int_equal(size, 4 + SEAL_OVERHEAD);
    assert_int_equal(seal(one, slice_str("ping"), again), size);
    assert_memory_not_equal(sealed, again, size);
    assert_int_equal(unseal(both, slice_of(sealed, size), said), 4);
    assert_memory_equal(said, "ping", 4);
    assert_int_equal(unseal(two, slice_of(sealed, size), said), -EBADMSG);
    for (size_t i = 0; i < size; i++) {
        sealed[i] ^= 1;
        assert_int_equal(unseal(one, slice_of(sealed, size), said), -EBADMSG);
        sealed[i] ^= 1;
    }
    assert_int_equal(unseal(one, slice_of(sealed, size - 1), said), -EBADMSG);
    guard_free(one);
    guard_free(both);
    guard_free(two);
}

int main(void)
{
    static const struct CMUnitTest tests[] = {
        cmocka_unit_test(a_file_has_one_secret_a_line),
        cmocka_unit_test(a_new_secret_is_one),
        cmocka_unit_test(who_has_the_secret_is_let_in),
        cmocka_unit_test(who_came_with_a_former_secret_is_known),
        cmocka_unit_test(keys_are_renewed),
        cmocka_unit_test(a_client_is_known_for_one_and_never_answers_as_a_member),
        cmocka_unit_test(a_datagram_is_read_by_who_has_the_secret),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
