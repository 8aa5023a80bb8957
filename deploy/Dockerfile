# Build this in the root of a clone:
#
#   docker build --file deploy/Dockerfile --tag localhost/raft .
#
# With a read-only root file system, mount a volume at /tmp, where the log commands stage their input.

# The launcher needs a C compiler and a static glibc, which the slim and Alpine images lack.
FROM docker.io/library/node:26-bookworm AS build
WORKDIR /raft
COPY package.json package-lock.json ./
# The prepare script needs the source, which comes later so that this layer stays cached.
RUN npm ci --ignore-scripts --no-audit --no-fund
COPY . .
RUN npm run single-file -- --unpacked /image

# The image has Node, its libraries and the program: no base image and no shell.
FROM scratch
# COPY keeps the modes only of what is inside its source, so /tmp would not be writable if it were copied alone.
COPY --from=build /image /
# A new Docker volume takes its owner from the directory that it is mounted on.
COPY --from=build --chown=65532:65532 /image/var /var
ENV PATH=/bin
USER 65532:65532
EXPOSE 7600
ENTRYPOINT ["raft"]
CMD ["--help"]
