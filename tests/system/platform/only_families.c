/* only_families "AF_INET AF_UNIX ..." COMMAND...: runs a command for which socket(2) fails for all
 * other address families, as under systemd's RestrictAddressFamilies=. For little-endian machines.
 */
#include <errno.h>
#include <linux/filter.h>
#include <linux/seccomp.h>
#include <stddef.h>
#include <stdio.h>
#include <string.h>
#include <sys/prctl.h>
#include <sys/socket.h>
#include <sys/syscall.h>
#include <unistd.h>

enum { FAMILIES = 4, STEPS_MAX = 5 + 2 * FAMILIES };

static const struct {
    const char *name;
    unsigned number;
} families[FAMILIES] = {
    {"AF_INET", AF_INET}, {"AF_INET6", AF_INET6}, {"AF_NETLINK", AF_NETLINK}, {"AF_UNIX", AF_UNIX}};

int main(int argc, char **argv)
{
    const struct sock_filter allow = BPF_STMT(BPF_RET | BPF_K, SECCOMP_RET_ALLOW);
    struct sock_filter steps[STEPS_MAX] = {
        BPF_STMT(BPF_LD | BPF_W | BPF_ABS, offsetof(struct seccomp_data, nr)),
        BPF_JUMP(BPF_JMP | BPF_JEQ | BPF_K, SYS_socket, 1, 0), allow,
        BPF_STMT(BPF_LD | BPF_W | BPF_ABS, offsetof(struct seccomp_data, args))};
    unsigned short count = 4;
    if (argc < 3)
        return 2;
    for (size_t i = 0; i < FAMILIES; i++) {
        const char *name = strstr(argv[1], families[i].name);
        if (name == NULL || name[strlen(families[i].name)] > ' ')
            continue;
        steps[count++] =
            (struct sock_filter)BPF_JUMP(BPF_JMP | BPF_JEQ | BPF_K, families[i].number, 0, 1);
        steps[count++] = allow;
    }
    steps[count++] =
        (struct sock_filter)BPF_STMT(BPF_RET | BPF_K, SECCOMP_RET_ERRNO | EAFNOSUPPORT);
    struct sock_fprog program = {.len = count, .filter = steps};
    if (prctl(PR_SET_NO_NEW_PRIVS, 1, 0, 0, 0) == 0 &&
        prctl(PR_SET_SECCOMP, SECCOMP_MODE_FILTER, &program) == 0)
        execvp(argv[2], argv + 2);
    perror(argv[2]);
    return 1;
}
