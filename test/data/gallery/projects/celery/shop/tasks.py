import os

from celery import Celery
from django.apps import apps

app = Celery(broker=os.environ["BROKER_URL"])
app.conf.update(broker_transport_options={"confirm_publish": True}, broker_heartbeat=10, task_acks_late=True)


@app.task
def store(number):
    apps.get_model("shop.Order").objects.get_or_create(number=number)
