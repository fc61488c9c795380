FROM python:3.13-slim
RUN pip install --no-cache-dir psycopg2-binary==2.9.10
WORKDIR /app
COPY *.py ./
COPY migrations migrations
USER nobody
ENV PYTHONUNBUFFERED=1
EXPOSE 8000
CMD ["python", "app.py"]
