# Three nodes on one machine, which is enough for every object to have three copies:
#
#   echo "operate $(openssl rand -hex 24)" >deploy/tokens
#   openssl rand -hex 32 >deploy/secret
#   docker compose --project-name halley --file deploy/compose.yaml up --build --detach
#   HALLEY_TOKEN=@deploy/tokens npx halley status
#
# Each node has a name in the network of the containers, tells the others that name, and finds them
# by one of theirs.
x-node: &node
  image: halley
  build:
    context: ..
    dockerfile: deploy/Dockerfile
  restart: unless-stopped
  # A stop takes under three minutes. With --leave-on-stop it takes as long as the data needs.
  stop_grace_period: 6h
  read_only: true
  tmpfs: /tmp
  secrets: [tokens, secret]
  environment:
    HALLEY_TOKENS: /run/secrets/tokens
    HALLEY_SECRET_FILE: /run/secrets/secret
  cap_drop: [ALL]
  security_opt: ['no-new-privileges:true']

services:
  node1:
    <<: *node
    command: >-
      start --data /data --listen /ip4/0.0.0.0/tcp/4001
      --announce /dns4/node1/tcp/4001 --http-host node1 --bootstrap /dns4/node2/tcp/4001
    ports: ['127.0.0.1:7070:7070']
    volumes: ['node1:/data']
  node2:
    <<: *node
    command: >-
      start --data /data --listen /ip4/0.0.0.0/tcp/4001
      --announce /dns4/node2/tcp/4001 --http-host node2 --bootstrap /dns4/node3/tcp/4001
    ports: ['127.0.0.1:7071:7070']
    volumes: ['node2:/data']
  node3:
    <<: *node
    command: >-
      start --data /data --listen /ip4/0.0.0.0/tcp/4001
      --announce /dns4/node3/tcp/4001 --http-host node3 --bootstrap /dns4/node1/tcp/4001
    ports: ['127.0.0.1:7072:7070']
    volumes: ['node3:/data']

secrets:
  tokens:
    file: ./tokens
  secret:
    file: ./secret

volumes:
  node1:
  node2:
  node3:
