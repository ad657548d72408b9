# A mirror of the Pushgateway's image.
image: {repository: registry.example.com/mirror/pushgateway, tag: v1.11.2}
