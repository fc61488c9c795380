FROM ruby:3.3-slim AS base
WORKDIR /rails

FROM base AS build
COPY Gemfile ./
RUN bundle exec rails assets:precompile && echo compiled > assets

FROM base AS production
COPY --from=build /rails /rails
USER 1000:1000

FROM base AS development
RUN echo development > assets
