/* Collects the versions of this machine's software, and the state of its nodes and mounts as the
 * kernel sees it. */
#include "base/text_file.h"
#include "cli/local_path.h"
#include "cli/report/bug_report_collectors.h"
#include "startup/upgrade_hold_file.h"
#include "system/release.h"

#include <glob.h>
#include <limits.h>
#include <stdio.h>
#include <stdlib.h>
#include <sys/stat.h>
#include <sys/utsname.h>
#include <unistd.h>

/* Prints the rest of the first line that begins with `prefix` in the file `directory`/`name`. */
static void print_line(const char *label, const char *directory, const char *name,
                       const char *prefix)
{
    char path[PATH_MAX], error[200] = "no such line", *text = NULL, *line;
    snprintf(path, sizeof path, "%s/%s", directory, name);
    text_read(path, &text, error, sizeof error);
    for (char *rest = text; (line = text_line(&rest)) != NULL;)
        if (strncmp(line, prefix, strlen(prefix)) == 0)
            break;
    if (line != NULL)
        printf("%s: %s\n", label, text_value(line + strlen(prefix)));
    else
        printf("%s: unknown (%s)\n", label, error);
    free(text);
}

int collect_system(const void *arg)
{
    struct utsname system;
    struct stat attr;
    (void)arg;
    printf("toystore: %s\n", release_version);
    if (uname(&system) == 0)
        printf("host: %s\nkernel: %s %s %s\n", system.nodename, system.release, system.version,
               system.machine);
    print_line("distribution", "/etc", "os-release", "PRETTY_NAME=");
    printf("user id: %u\nprocessors: %ld\n", (unsigned)geteuid(), sysconf(_SC_NPROCESSORS_ONLN));
    print_line("load", "/proc", "loadavg", "");
    print_line("seconds up and idle", "/proc", "uptime", "");
    print_line("memory", "/proc", "meminfo", "MemTotal:");
    print_line("available memory", "/proc", "meminfo", "MemAvailable:");
    int error = lstat(HOLD_FILE, &attr) == 0 ? 0 : errno;
    printf(HOLD_FILE ": %s\n", error == 0 ? "exists" : error == ENOENT ? "absent" : "unknown");
    if (error != 0 && error != ENOENT)
        fact_send(FACT_MISSING, "whether " HOLD_FILE " exists", strerror(error));
    part_send("machine/system.txt");
    return EXIT_DONE;
}

int collect_process_list(const void *arg)
{
    glob_t found;
    (void)arg;
    if (glob("/proc/[0-9]*/comm", 0, NULL, &found) != 0)
        return job_fail("cannot read /proc");
    for (size_t i = 0; i < found.gl_pathc; i++) {
        char error[200], *text, *path = found.gl_pathv[i];
        if (text_read(path, &text, error, sizeof error) < 0)
            continue;
        const char *program = text_value(text);
        *strrchr(path, '/') = '\0';
        if (strcmp(program, "toystored") == 0 || strcmp(program, "mount.toystore") == 0)
            fact_send(FACT_PROCESS, path + strlen("/proc/"), program);
        free(text);
    }
    globfree(&found);
    return EXIT_DONE;
}

int collect_process_state(const void *arg)
{
    const struct fact *process = arg;
    char directory[64];
    snprintf(directory, sizeof directory, "/proc/%s", process->name);
    print_line("state", directory, "status", "State:");
    print_line("waits in", directory, "wchan", "");
    print_line("resident memory", directory, "status", "VmRSS:");
    print_line("threads", directory, "status", "Threads:");
    print_line("open files", directory, "limits", "Max open files");
    print_line("oom_score_adj", directory, "oom_score_adj", "");
    part_send("machine/%s-%s/state.txt", process->value, process->name);
    return EXIT_DONE;
}

int collect_mount_list(const void *arg)
{
    struct local_path root = {0};
    char directory[PATH_MAX];
    (void)arg;
    int error = local_path_resolve("/", false, &root);
    const struct mount_entry *here =
        getcwd(directory, sizeof directory) ? mount_table_find(&root.mounts, directory) : NULL;
    if (here != NULL && mount_entry_is_toystore(here)) /* the first one selects the cluster */
        fact_send(FACT_MOUNT, here->point, "");
    for (size_t i = 0; i < root.mounts.count; i++) {
        const struct mount_entry *mount = &root.mounts.entries[i];
        if (!mount_entry_is_toystore(mount))
            continue;
        printf("%s: directory %s, device %s\n", quote_name(mount->point), quote_name(mount->root),
               mount->device);
        if (mount_table_find(&root.mounts, mount->point) == mount)
            fact_send(FACT_MOUNT, mount->point, "");
    }
    part_send("machine/mounts.txt");
    local_path_free(&root);
    return error < 0 ? job_fail(strerror(-error)) : EXIT_DONE;
}

int collect_mount(const void *arg)
{
    const struct fact *mount = arg;
    struct local_path path = {0};
    struct mount_identity identity = {0};
    local_path_resolve("/", false, &path);
    path.mount = mount_table_find(&path.mounts, mount->name);
    int error = path.mount ? local_path_identify(&path, LOCAL_CALL_TIMEOUT_MS, &identity) : -ENOENT;
    if (error == 0) {
        const char *file = identity.secret_file;
        fact_send(FACT_CONTACT, identity.node, !file ? "" : *file ? file : CONTACT_WITHOUT_SECRET);
        if (file != NULL)
            collect_secrets(file);
    }
    mount_identity_free(&identity);
    local_path_free(&path);
    if (error == -ENOTCONN || error == -ECONNABORTED)
        return job_fail("its process has ended");
    return error < 0 ? job_fail(strerror(-error)) : EXIT_DONE;
}
