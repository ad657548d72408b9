/* Preloaded into the server to inject disk and DNS faults. While the file named by QUORUMGATE_DISK_FAULT
 * exists, its content selects the fault:
 *   fail       fsync and fdatasync fail with EIO
 *   fail-once  only the next sync of the Raft log fails. Linux reports a failed write-back only once and
 *              may have dropped the pages, so a server that retries would acknowledge lost data
 *   slow N     each sync takes N milliseconds longer
 *   read N     after N successful reads of the Raft log, one fails with EIO (a transient fault)
 *   hang       each sync blocks until the fault ends
 *   hang-reads each read of a file in the data directory blocks until the fault ends
 *   dns-fail   each lookup of a name in .test fails
 *   dns-hang   each such lookup blocks until the fault ends
 * Each injected fault appends a byte to "<file>.fired": `L` for the Raft log, otherwise `-`.
 *
 * Names in .test are resolved here, without a query: 10-1-2-3.test is 10.1.2.3, and any other is 127.0.0.1. */
#define _GNU_SOURCE
#include <dlfcn.h>
#include <errno.h>
#include <fcntl.h>
#include <limits.h>
#include <netdb.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/syscall.h>
#include <unistd.h>

static char *path_of(int fd, char path[PATH_MAX]) {
    char link[64];
    snprintf(link, sizeof link, "/proc/self/fd/%d", fd);
    ssize_t length = readlink(link, path, PATH_MAX - 1);
    path[length < 0 ? 0 : length] = 0;
    return path;
}

static int is_log(int fd) {
    char path[PATH_MAX];
    return strstr(path_of(fd, path), "/raft-log/") != NULL;
}

/* The data directory is the one that has a Raft log. */
static int is_data(int fd) {
    char path[PATH_MAX + sizeof "/raft-log"], *slash;
    for (path_of(fd, path); (slash = strrchr(path, '/')); *slash = 0) {
        strcpy(slash, "/raft-log");
        if (access(path, F_OK) == 0) return 1;
    }
    return 0;
}

/* Reads the active fault into `text`. Returns the path of the control file, or NULL without a fault. */
static const char *active_fault(char *text, size_t size) {
    const char *name = getenv("QUORUMGATE_DISK_FAULT");
    if (!name) return NULL;
    int fd = open(name, O_RDONLY | O_CLOEXEC);
    if (fd < 0) return NULL;
    ssize_t got = syscall(SYS_read, fd, text, size - 1);
    close(fd);
    return got < 1 ? NULL : name;
}

static void record_fired(const char *name, int log) {
    char fired[PATH_MAX];
    snprintf(fired, sizeof fired, "%s.fired", name);
    int mark = open(fired, O_WRONLY | O_CREAT | O_APPEND | O_CLOEXEC, 0644);
    if (mark >= 0) {
        ssize_t ignored = write(mark, log ? "L" : "-", 1);
        (void)ignored;
        close(mark);
    }
}

static const char *is_active(const char *fault) {
    char text[32] = {0};
    const char *name = active_fault(text, sizeof text);
    return strcmp(text, fault) ? NULL : name;
}

static void hang_during(const char *fault, int log) {
    const char *name = is_active(fault);
    if (name) record_fired(name, log);
    while (is_active(fault)) usleep(20000);
}

static void hang_read(int fd) {
    if (is_active("hang-reads") && is_data(fd)) hang_during("hang-reads", is_log(fd));
}

static int read_fails(int fd) {
    static int before;
    char text[32] = {0};
    const char *name = active_fault(text, sizeof text);
    if (name) hang_read(fd);
    if (!name || strncmp(text, "read ", 5) || !is_log(fd)) return 0;
    if (__atomic_fetch_add(&before, 1, __ATOMIC_SEQ_CST) < atoi(text + 5)) return 0;
    if (unlink(name) != 0) return 0;
    record_fired(name, 1);
    return 1;
}

static int fault(int synced) {
    char text[32] = {0};
    const char *name = active_fault(text, sizeof text);
    if (!name) return 0;
    int log = is_log(synced);
    hang_during("hang", log);
    if (strncmp(text, "fail", 4) && strncmp(text, "slow ", 5)) return 0;
    /* Only the thread that removes the control file fails. */
    if (!strcmp(text, "fail-once") && (!log || unlink(name) != 0)) return 0;
    record_fired(name, log);
    if (!strncmp(text, "fail", 4)) return EIO;
    usleep((useconds_t)atoi(text + 5) * 1000);
    return 0;
}

int fsync(int fd) {
    static int (*real)(int);
    if (!real) real = (int (*)(int))dlsym(RTLD_NEXT, "fsync");
    if (fault(fd)) { errno = EIO; return -1; }
    return real(fd);
}

int fdatasync(int fd) {
    static int (*real)(int);
    if (!real) real = (int (*)(int))dlsym(RTLD_NEXT, "fdatasync");
    if (fault(fd)) { errno = EIO; return -1; }
    return real(fd);
}

ssize_t pread(int fd, void *into, size_t length, off_t at) {
    static ssize_t (*real)(int, void *, size_t, off_t);
    if (!real) real = (ssize_t (*)(int, void *, size_t, off_t))dlsym(RTLD_NEXT, "pread");
    if (read_fails(fd)) { errno = EIO; return -1; }
    return real(fd, into, length, at);
}

ssize_t pread64(int fd, void *into, size_t length, off64_t at) {
    static ssize_t (*real)(int, void *, size_t, off64_t);
    if (!real) real = (ssize_t (*)(int, void *, size_t, off64_t))dlsym(RTLD_NEXT, "pread64");
    if (read_fails(fd)) { errno = EIO; return -1; }
    return real(fd, into, length, at);
}

ssize_t read(int fd, void *into, size_t length) {
    hang_read(fd);
    return syscall(SYS_read, fd, into, length);
}

int getaddrinfo(const char *host, const char *service, const struct addrinfo *hints, struct addrinfo **found) {
    static __typeof__(getaddrinfo) *real;
    if (!real) real = (__typeof__(real))dlsym(RTLD_NEXT, "getaddrinfo");
    const char *domain = host ? strrchr(host, '.') : NULL;
    if (!domain || strcmp(domain, ".test")) return real(host, service, hints, found);
    hang_during("dns-hang", 0);
    const char *name = is_active("dns-fail");
    if (name) { record_fired(name, 0); return EAI_AGAIN; }
    char address[16] = "127.0.0.1";
    unsigned char a, b, c, d;
    if (sscanf(host, "%hhu-%hhu-%hhu-%hhu", &a, &b, &c, &d) == 4)
        snprintf(address, sizeof address, "%d.%d.%d.%d", a, b, c, d);
    return real(address, service, hints, found);
}
