# The image with kg, kgctl and the programs that they run, for linux/amd64 and linux/arm64:
#   docker buildx build --platform linux/amd64,linux/arm64 -t NAME:TAG .
# scripts/image/root.sh lists the contents. To build without Docker, use scripts/image/build.sh.
FROM node:24-trixie AS root
WORKDIR /kilomesh
COPY package.json package-lock.json ./
RUN npm ci --ignore-scripts --no-audit --no-fund
COPY . .
RUN scripts/image/root.sh /image

FROM scratch
COPY --from=root /image/ /
ENV PATH=/usr/sbin:/usr/bin
ENTRYPOINT ["/opt/bin/kg"]
