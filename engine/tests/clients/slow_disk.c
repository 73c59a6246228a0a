// Makes the disk of a process slow (LD_PRELOAD): what changes a folder or cuts a file waits, as for the journal of a busy file system.
#define _GNU_SOURCE
#include <dlfcn.h>
#include <fcntl.h>
#include <stdarg.h>
#include <stdio.h>
#include <sys/stat.h>
#include <unistd.h>

#define REAL(name) ((__typeof__(name) *)dlsym(RTLD_NEXT, #name))

static void wait_for_journal(void) { usleep(100000); }

int open64(const char *path, int flags, ...) {
    mode_t mode = 0;
    if (flags & O_CREAT) {
        va_list rest;
        va_start(rest, flags);
        mode = va_arg(rest, mode_t);
        va_end(rest);
        wait_for_journal();
    }
    return REAL(open64)(path, flags, mode);
}

int mkdir(const char *path, mode_t mode) { return wait_for_journal(), REAL(mkdir)(path, mode); }
int rename(const char *from, const char *to) { return wait_for_journal(), REAL(rename)(from, to); }
int unlink(const char *path) { return wait_for_journal(), REAL(unlink)(path); }
int ftruncate64(int file, off64_t length) { return wait_for_journal(), REAL(ftruncate64)(file, length); }
