/* main: from seed to seed, and a report of each kind of difference. */
#include "compare.h"

#include <errno.h>
#include <fcntl.h>
#include <getopt.h>
#include <linux/falloc.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/statvfs.h>
#include <sys/wait.h>
#include <sys/xattr.h>
#include <unistd.h>

static const char usage[] =
    "usage: compare [options] DIRECTORY PLAIN [SECOND]\n"
    "Makes the same calls in both, which must behave alike: a directory under test, and one of "
    "ext4\n"
    "(mounted noatime, or access times are not compared). Prints the shortest sequence for each "
    "kind\n"
    "of difference: calls of processes p0 to p2, on descriptors f0 to f5 and mappings m0 to m2, "
    "and\n"
    "what DIRECTORY and PLAIN gave back. A + stands at calls that are made right after the one "
    "above,\n"
    "if that is of the same process. Opens have O_NONBLOCK. What is written are words of eight "
    "bytes:\n"
    "a letter for the step, and the place in the write.\n"
    "SECOND is DIRECTORY through another mount: p1 works there, and only what mounts promise each\n"
    "other is compared.\n"
    "  --seed N        draw the calls from this one (default: another one each time)\n"
    "  --steps K       so many calls (default: 60)\n"
    "  --count N       run so many seeds (default: 1)\n"
    "  --seconds S     go on with the next seeds for so long\n"
    "  --seeds FILE    first run those in the file, lines of a seed and its number of steps\n"
    "  --only 3,9,14   of the sequence only these calls: as a report says\n"
    "  --ticks         a time of its own for each call, so that times can be told apart\n"
    "  --calls A,B     only these kinds of calls; --without A,B: all but these\n"
    "  --pass A,B      differences in these fields are passed over, as st_ctim, to find others\n"
    "  --each N        show so many sequences for each kind of difference (default: 1)\n"
    "  --old           draw as for the seeds of one mount: no directory is renamed, nothing "
    "locked\n"
    "Status: 0 no difference, 1 some, 2 it could not run.\n"
    "Calls:";

enum { KINDS_MAX = 200 };

struct job {
    struct place place;
    struct wishes wishes;
    uint64_t seed, count;
    size_t steps;
    long seconds;
    const char *seeds, *only;
    char chosen[400]; /* options that change what is drawn */
    unsigned each;
    bool ticks;
    struct kind {
        char what[128];
        unsigned count;
    } kinds[KINDS_MAX];
    size_t kinds_count;
    unsigned sequences, differ;
};

[[noreturn]] static void misused(void)
{
    fputs(usage, stderr);
    for (int i = 0; i < CALLS; i++)
        fprintf(stderr, " %s", call_kinds[i].name);
    fputc('\n', stderr);
    exit(2);
}

/* ---- one seed ---- */

/* How often this kind was found before. */
static unsigned count_kind(struct job *job, const struct step *last, const struct run *run)
{
    char what[128];
    snprintf(what, sizeof what, "%s: %s", call_kinds[last->call].name, run->difference.what);
    for (size_t i = 0; i < job->kinds_count; i++)
        if (strcmp(job->kinds[i].what, what) == 0)
            return job->kinds[i].count++;
    if (job->kinds_count < KINDS_MAX) {
        memcpy(job->kinds[job->kinds_count].what, what, sizeof what);
        job->kinds[job->kinds_count++].count = 1;
    }
    return 0;
}

static void report(struct job *job, uint64_t seed, size_t drawn, bool ticks, struct step *steps,
                   struct run *run)
{
    bool is_steady, ticks_wanted = ticks;
    size_t count = shrink(&job->place, steps, &ticks, run, &is_steady);
    printf("\nseed %llu: %s%s: %s\n", (unsigned long long)seed,
           call_kinds[steps[count - 1].call].name, is_steady ? "" : ", but not each time",
           run->difference.what);
    print_run(steps, run);
    printf("      again: compare%s%s --seed %llu --steps %zu%s --only ",
           job->wishes.is_old ? " --old" : "", job->chosen, (unsigned long long)seed, drawn,
           ticks == ticks_wanted ? "" : " --ticks");
    for (size_t i = 0; i < count; i++)
        printf("%s%u", i > 0 ? "," : "", steps[i].number);
    printf("\n");
    fflush(stdout);
}

/* Leaves those that the list names. */
static size_t choose(struct step *steps, size_t count, const char *only)
{
    size_t chosen = 0;
    while (*only != '\0') {
        char *end;
        size_t number = strtoul(only, &end, 10);
        if (end == only || number == 0 || number > count || number <= chosen)
            misused();
        steps[chosen++] = steps[number - 1];
        only = *end == ',' ? end + 1 : end;
    }
    return chosen;
}

static void run_seed(struct job *job, uint64_t seed, size_t count)
{
    static struct step steps[STEPS_MAX];
    static struct run run;
    size_t drawn = count;
    bool ticks = steps_draw(seed, &job->wishes, steps, count) || job->ticks;
    count = steps_read_all(&job->wishes, steps, count);
    if (job->only != NULL)
        count = choose(steps, count, job->only);
    run_steps(&job->place, steps, count, ticks, &run);
    job->sequences++;
    if (!run.differs)
        return;
    job->differ++;
    if (count_kind(job, &steps[run.count - 1], &run) < job->each)
        report(job, seed, drawn, ticks, steps, &run);
}

static void run_file(struct job *job)
{
    char line[100];
    FILE *file = fopen(job->seeds, "re");
    if (file == NULL) {
        perror(job->seeds);
        exit(2);
    }
    bool is_old = job->wishes.is_old;
    job->wishes.is_old = !job->wishes.has_second;
    while (fgets(line, sizeof line, file) != NULL) {
        char *end;
        uint64_t seed = strtoull(line, &end, 10);
        size_t steps = strtoul(end, NULL, 10);
        if (line[0] != '#' && steps > 0 && steps <= STEPS_MAX)
            run_seed(job, seed, steps);
    }
    fclose(file);
    job->wishes.is_old = is_old;
}

/* ---- options ---- */

static void allow(struct job *job, char *list, bool is_allowed)
{
    size_t used = strlen(job->chosen);
    snprintf(job->chosen + used, sizeof job->chosen - used, " --%s %s",
             is_allowed ? "calls" : "without", list);
    for (char *name = strtok(list, ","); name != NULL; name = strtok(NULL, ",")) {
        int i = 0;
        while (i < CALLS && strcmp(call_kinds[i].name, name) != 0)
            i++;
        if (i == CALLS)
            misused();
        job->wishes.allowed[i] = is_allowed;
    }
}

static uint64_t number(const char *text, uint64_t max)
{
    char *end;
    errno = 0;
    uint64_t value = strtoull(text, &end, 10);
    if (errno != 0 || *text < '0' || *text > '9' || *end != '\0' || value > max)
        misused();
    return value;
}

static void read_options(struct job *job, int argc, char **argv)
{
    static const struct option options[] = {{"seed", 1, NULL, 's'},
                                            {"steps", 1, NULL, 'k'},
                                            {"seconds", 1, NULL, 't'},
                                            {"seeds", 1, NULL, 'f'},
                                            {"only", 1, NULL, 'o'},
                                            {"calls", 1, NULL, 'c'},
                                            {"ticks", 0, NULL, 'i'},
                                            {"without", 1, NULL, 'w'},
                                            {"each", 1, NULL, 'e'},
                                            {"old", 0, NULL, 'm'},
                                            {"pass", 1, NULL, 'p'},
                                            {"count", 1, NULL, 'n'},
                                            {0}};
    int option;
    while ((option = getopt_long(argc, argv, "", options, NULL)) != -1) {
        switch (option) {
        case 's':
            job->seed = number(optarg, UINT64_MAX);
            break;
        case 'k':
            job->steps = (size_t)number(optarg, STEPS_MAX);
            break;
        case 'n':
            job->count = number(optarg, UINT32_MAX);
            break;
        case 't':
            job->seconds = (long)number(optarg, 1000000);
            break;
        case 'f':
            job->seeds = optarg;
            break;
        case 'o':
            job->only = optarg;
            break;
        case 'c':
            memset(job->wishes.allowed, 0, sizeof job->wishes.allowed);
            allow(job, optarg, true);
            break;
        case 'w':
            allow(job, optarg, false);
            break;
        case 'e':
            job->each = (unsigned)number(optarg, 1000);
            break;
        case 'i':
            job->ticks = true;
            break;
        case 'p':
            job->place.passes = optarg;
            break;
        case 'm':
            job->wishes.is_old = true;
            break;
        default:
            misused();
        }
    }
    int directories = argc - optind;
    if ((directories != SIDES && directories != DIRECTORIES) || job->steps == 0)
        misused();
}

static void open_place(struct place *place, char **paths)
{
    struct statvfs system;
    place->directories[SECOND] = -1;
    for (int i = 0; i < DIRECTORIES && paths[i] != NULL; i++) {
        place->directories[i] = open(paths[i], O_RDONLY | O_DIRECTORY | O_CLOEXEC);
        if (place->directories[i] < 0 || fstatvfs(place->directories[i], &system) < 0) {
            perror(paths[i]);
            exit(2);
        }
        if (i == 1)
            place->keeps_atime = (system.f_flag & ST_NOATIME) != 0;
    }
}

/* What mounts promise each other leaves out other users, some calls and all times. */
static void prepare_second(struct job *job)
{
    job->wishes.has_second = true;
    job->wishes.has_users = false;
    for (int i = 0; i < CALLS; i++)
        job->wishes.allowed[i] = job->wishes.allowed[i] && between_knows((enum call)i);
    if (job->place.passes == NULL)
        job->place.passes = "st_blocks,st_mtim,st_ctim,st_atim";
}

/* What the plain directory cannot do cannot be compared: tmpfs has no ZERO_RANGE, and before Linux
 * 6.6 no attributes of users. */
static void ask_plain(struct job *job)
{
    static const enum call attribute_calls[] = {CALL_setxattr, CALL_getxattr, CALL_listxattr,
                                                CALL_removexattr};
    int file = openat(job->place.directories[1], ".", O_TMPFILE | O_RDWR | O_CLOEXEC, 0600);
    if (file < 0) {
        fprintf(stderr, "compare: PLAIN has no O_TMPFILE: another file system must be found\n");
        exit(2);
    }
    if (fallocate(file, FALLOC_FL_ZERO_RANGE, 0, 4096) < 0) {
        printf("fallocate is not compared: the plain directory cannot\n");
        job->wishes.allowed[CALL_fallocate] = false;
    }
    if (fsetxattr(file, "user.one", "", 0, 0) < 0) {
        printf("extended attributes are not compared: the plain directory has none\n");
        for (size_t i = 0; i < sizeof attribute_calls / sizeof *attribute_calls; i++)
            job->wishes.allowed[attribute_calls[i]] = false;
    }
    close(file);
}

/* Only root can become others, and in a user namespace only those that it has. */
static bool can_become_others(void)
{
    int status = 1;
    pid_t pid = fork();
    if (pid == 0)
        _exit(setresuid(FIRST_USER, FIRST_USER + 1, 0) == 0 &&
                      setresgid(FIRST_USER, COMMON_GROUP, 0) == 0
                  ? 0
                  : 1);
    return pid > 0 && waitpid(pid, &status, 0) == pid && status == 0;
}

int main(int argc, char **argv)
{
    setvbuf(stdout, NULL, _IOLBF, 0); /* who runs it for hours looks meanwhile */
    static struct job job = {.steps = 60, .each = 1};
    struct timespec start, now;
    clock_gettime(CLOCK_REALTIME, &start);
    job.seed = (uint64_t)start.tv_nsec;
    memset(job.wishes.allowed, 1, sizeof job.wishes.allowed);
    read_options(&job, argc, argv);
    open_place(&job.place, argv + optind);
    ask_plain(&job);
    job.wishes.has_users = can_become_others();
    if (job.place.directories[SECOND] >= 0)
        prepare_second(&job);
    umask(0);

    clock_gettime(CLOCK_MONOTONIC, &start);
    if (job.seeds != NULL)
        run_file(&job);
    uint64_t first = job.seed;
    do {
        run_seed(&job, job.seed++, job.steps);
        clock_gettime(CLOCK_MONOTONIC, &now);
    } while (job.seed - first < job.count || now.tv_sec - start.tv_sec < job.seconds);

    printf("\n%u sequences of up to %zu calls, %u differ\n", job.sequences, job.steps, job.differ);
    for (size_t i = 0; i < job.kinds_count; i++)
        printf("%6u %s\n", job.kinds[i].count, job.kinds[i].what);
    return job.differ > 0 ? 1 : 0;
}
