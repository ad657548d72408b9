# Hooks that need a shell.
lifecycle:
  postStart: {exec: {command: [/bin/sh, -c, "true"]}}
  preStop: {exec: {command: [/bin/sh, -c, "sleep 5"]}}
