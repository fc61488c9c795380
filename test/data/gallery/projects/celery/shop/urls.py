from django.http import JsonResponse
from django.urls import path

from .models import Order
from .tasks import app, store


def add_order(request, number):
    """Sends one task to the worker, and one to a queue that no worker reads."""
    with app.connection() as connection:
        for queue in ["celery", "later"]:
            store.apply_async([number], queue=queue, connection=connection)
    return JsonResponse({})


def list_orders(request):
    """Acknowledges no message, so all return to their queue."""
    with app.connection() as connection:
        queue = app.amqp.queues["later"].bind(connection.default_channel)
        queue.declare()
        waiting = [message.payload[0][0] for message in iter(queue.get, None)]
    return JsonResponse({"messages": waiting, "rows": [order.number for order in Order.objects.all()]})


urlpatterns = [path("orders", list_orders), path("orders/<int:number>", add_order)]
