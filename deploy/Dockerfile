# The image has Node, its libraries and the program: no base image and no shell. Build it on Linux, in the repository:
#
#   npm run single-file -- --unpacked
#   docker build --file deploy/Dockerfile --tag localhost/raft .
FROM scratch
COPY raft-linux-root/bin /bin
COPY raft-linux-root/opt /opt
# A new Docker volume takes its owner from the directory that it is mounted on.
COPY --chown=65532:65532 raft-linux-root/var /var
ENV PATH=/bin
USER 65532:65532
EXPOSE 7600
ENTRYPOINT ["raft"]
CMD ["--help"]
