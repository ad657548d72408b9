/*
 * Makes musl find the names that glibc finds through the search domains of resolv.conf. musl omits
 * the search for a name with at least `ndots` dots, such as `gate.monitoring.svc` with ndots:2 or any
 * name with Docker's ndots:0. It also ends the search at a name that exists but has no address, and
 * discards an IPv4 address if a faulty server denies the name in its IPv6 response.
 *
 * The linker's --wrap sends every lookup here, including those of dependencies.
 */
#include <netdb.h>
#include <stdbool.h>
#include <stdio.h>
#include <string.h>
#include <unistd.h>

/* The limits of a name in DNS, and of the search list in Kubernetes, with some space to spare. */
enum { NAME_SIZE = 256, LINE_SIZE = 4096 };
static const char SPACES[] = " \t\r\n";

int __real_getaddrinfo(const char *, const char *, const struct addrinfo *, struct addrinfo **);

/* Copies the value of the last `search` or `domain` line, if there is one. */
static void read_search_domains(char domains[LINE_SIZE]) {
    FILE *file = fopen("/etc/resolv.conf", "re");
    if (!file) {
        return;
    }
    char line[LINE_SIZE];
    while (fgets(line, sizeof line, file)) {
        char *value;
        const char *keyword = strtok_r(line, SPACES, &value);
        if (keyword && value && (!strcmp(keyword, "search") || !strcmp(keyword, "domain"))) {
            snprintf(domains, LINE_SIZE, "%.*s", (int)strcspn(value, "#;"), value);
        }
    }
    fclose(file);
}

/* False for a DNS outage, in which each further lookup would wait for the timeout again. */
static bool is_not_found(int status) {
    return status == EAI_NONAME || status == EAI_NODATA;
}

/* Looks up exactly NAME.DOMAIN: the final dot prevents musl's own search. */
static int look_up_in(const char *domain, const char *name, const char *service,
                      const struct addrinfo *hints, struct addrinfo **result) {
    char full[NAME_SIZE];
    int length = snprintf(full, sizeof full, "%s.%s.", name, domain);
    if (length < 0 || length >= NAME_SIZE) {
        return EAI_NONAME;
    }
    /* The domain may have its own final dot. */
    while (length > 1 && full[length - 2] == '.') {
        full[--length] = '\0';
    }
    return __real_getaddrinfo(full, service, hints, result);
}

static int search(const char *name, const char *service, const struct addrinfo *hints,
                  struct addrinfo **result) {
    const int first = __real_getaddrinfo(name, service, hints, result);
    if (!is_not_found(first) || !name || !*name || name[strlen(name) - 1] == '.') {
        return first;
    }
    char domains[LINE_SIZE] = "";
    read_search_domains(domains);
    char *rest;
    for (char *domain = strtok_r(domains, SPACES, &rest); domain; domain = strtok_r(NULL, SPACES, &rest)) {
        const int status = look_up_in(domain, name, service, hints, result);
        if (!is_not_found(status)) {
            return status;
        }
    }
    /* If musl ended its search early, it has not tried the name by itself. */
    return first == EAI_NODATA ? look_up_in(".", name, service, hints, result) : first;
}

int __wrap_getaddrinfo(const char *name, const char *service, const struct addrinfo *hints,
                       struct addrinfo **result) {
    /* Like curl, find the default endpoint in a root file system without a hosts file. */
    if (name && !strcmp(name, "localhost") && access("/etc/hosts", R_OK)) {
        name = "127.0.0.1";
    }
    const int status = search(name, service, hints, result);
    if (!is_not_found(status) || !hints || hints->ai_family != AF_UNSPEC) {
        return status;
    }
    struct addrinfo ipv4 = *hints;
    ipv4.ai_family = AF_INET;
    return __real_getaddrinfo(name, service, &ipv4, result) ? status : 0;
}
