# A pinned version of the Pushgateway.
image: {tag: v1.11.2}
