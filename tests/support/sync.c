/* Preloaded into the server to inject disk faults. While the file named by QUORUMGATE_DISK_FAULT exists,
 * its content selects the fault:
 *   fail       fsync and fdatasync fail with EIO
 *   fail-once  only the next sync of the Raft log fails. Linux reports a failed write-back only once and
 *              may have dropped the pages, so a server that retries would acknowledge lost data
 *   slow N     each sync takes N milliseconds longer
 *   read N     after N successful reads of the Raft log, one fails with EIO (a transient fault)
 * Each injected fault appends a byte to "<file>.fired": `L` for the Raft log, `-` for another file. */
#define _GNU_SOURCE
#include <dlfcn.h>
#include <errno.h>
#include <fcntl.h>
#include <limits.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <unistd.h>

static int is_log(int fd) {
    char link[64], path[PATH_MAX];
    snprintf(link, sizeof link, "/proc/self/fd/%d", fd);
    ssize_t length = readlink(link, path, sizeof path - 1);
    if (length < 0) return 0;
    path[length] = 0;
    return strstr(path, "/raft-log/") != NULL;
}

/* Reads the active fault into `text`. Returns the path of the control file, or NULL without a fault. */
static const char *active_fault(char *text, size_t size) {
    const char *name = getenv("QUORUMGATE_DISK_FAULT");
    if (!name) return NULL;
    int fd = open(name, O_RDONLY | O_CLOEXEC);
    if (fd < 0) return NULL;
    ssize_t got = read(fd, text, size - 1);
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

static int read_fails(int fd) {
    static int before;
    char text[32] = {0};
    const char *name = active_fault(text, sizeof text);
    if (!name || strncmp(text, "read ", 5) || !is_log(fd)) return 0;
    if (__atomic_fetch_add(&before, 1, __ATOMIC_SEQ_CST) < atoi(text + 5)) return 0;
    if (unlink(name) != 0) return 0;
    record_fired(name, 1);
    return 1;
}

static int fault(int synced) {
    char text[32] = {0};
    const char *name = active_fault(text, sizeof text);
    if (!name || !strncmp(text, "read ", 5)) return 0;
    int log = is_log(synced);
    /* Only the thread that removes the control file fails. */
    if (!strcmp(text, "fail-once") && (!log || unlink(name) != 0)) return 0;
    record_fired(name, log);
    if (!strncmp(text, "fail", 4)) return EIO;
    if (!strncmp(text, "slow ", 5)) usleep((useconds_t)atoi(text + 5) * 1000);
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
