// A quick node for `--workload broadcast`, to measure the harness: cc -O2 -o quick quick.c
//
// It sends each message to all nodes at once, and neither repeats nor stores messages, so it needs a run without faults.
// It also answers `lin-kv` at once, without storing anything, as an adapter for measuring `assay bench`.
// It handles the input in blocks and finds fields by their names, which suffices for the requests of these workloads.
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <unistd.h>

static char id[64], *others[128];
static int other_count;
static char *messages;
static size_t messages_length, messages_room;

// Copies the value of a field, without quotes, to `value`.
static char *field(const char *line, const char *name, char value[64]) {
  char quoted[32];
  snprintf(quoted, sizeof quoted, "\"%s\":", name);
  const char *found = strstr(line, quoted);
  if (!found) return NULL;
  found += strlen(quoted);
  found += *found == '"';
  snprintf(value, 64, "%.*s", (int)strcspn(found, "\",}"), found);
  return value;
}

static void store(const char *message) {
  if (messages_length + 64 > messages_room) messages = realloc(messages, messages_room = 2 * messages_room + 4096);
  messages_length += sprintf(messages + messages_length, "%s%s", messages_length ? "," : "", message);
}

static void learn_nodes(char *line) {
  char *list = strdup(strchr(strstr(line, "\"node_ids\""), '[') + 1);
  *strchr(list, ']') = 0;
  for (char *node = strtok(list, "\","); node; node = strtok(NULL, "\","))
    if (strcmp(node, id)) others[other_count++] = node;
}

static void handle(char *line) {
  char type[64], client[64], request[64], message[64];
  field(line, "type", type);
  if (!strcmp(type, "init")) {
    field(line, "node_id", id);
    learn_nodes(line);
  }
  if (field(line, "message", message)) store(message);
  if (!field(line, "msg_id", request)) return;  // another node sent it
  if (!strcmp(type, "broadcast"))
    for (int i = 0; i < other_count; i++)
      printf("{\"src\":\"%s\",\"dest\":\"%s\",\"body\":{\"type\":\"new\",\"message\":%s}}\n", id, others[i], message);
  printf("{\"src\":\"%s\",\"dest\":\"%s\",\"body\":{\"type\":\"%s_ok\",\"in_reply_to\":%s", id,
         field(line, "src", client), type, request);
  if (!strcmp(type, "read") && strstr(line, "\"key\":")) printf(",\"value\":null");
  else if (!strcmp(type, "read")) printf(",\"messages\":[%s]", messages ? messages : "");
  printf("}}\n");
}

int main(void) {
  static char input[1 << 20], output[1 << 16];
  setvbuf(stdout, output, _IOFBF, sizeof output);
  size_t length = 0;
  for (ssize_t count; (count = read(0, input + length, sizeof input - 1 - length)) > 0;) {
    input[length += count] = 0;
    char *line = input;
    for (char *end; (end = strchr(line, '\n')); line = end + 1) {
      *end = 0;
      handle(line);
    }
    length -= line - input;
    memmove(input, line, length);
    fflush(stdout);
  }
}
